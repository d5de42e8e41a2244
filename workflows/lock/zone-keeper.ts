import {
  condition,
  continueAsNew,
  log,
  scheduleActivity,
  setCurrentDetails,
  setHandler,
  setWorkflowOptions,
  sleep,
  TemporalFailure,
  upsertSearchAttributes,
} from '@temporalio/workflow';
import { z } from 'zod';
import { requestSchema, type AdmissionRequest } from '../../domain/lock/leases.ts';
import { releaseSchema, type Release, type Settle, type Settled } from '../../domain/lock/messages.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { QUEUES } from '../../domain/queues.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { askSignal, releaseSignal, standingQuery } from '../runtime/messages.ts';
import { LOOK, wait } from '../runtime/retries.ts';
import { isLong } from '../runtime/continue-as-new.ts';
import { Line, lineSchema } from './queue.ts';

const keeperInput = z.object({
  zone: z.string().min(1),
  /** Goes on as a new run when its history has grown to this many events. */
  maxEvents: z.number().int().min(20).default(400),
  /** What the run before leaves to this one; who stands in the line comes beside it. */
  ending: z.array(z.string()).default([]),
  last: z.boolean().default(false),
});
type KeeperInput = z.output<typeof keeperInput>;

/** As long as the store cannot be read or written nobody comes in; tried again after this. */
const TROUBLE_MS = 15_000;
const MONTH_MS = 30 * 24 * 3_600_000;

/**
 * Admits operations to a zone, one at a time, or several that work on different services. It decides nothing by what it remembers: who holds the zone lies in the
 * zone store, and each decision is one conditional write there. What it remembers is the line, and those who stand in
 * it look every so often whether it still does.
 */
export const zoneKeeper = async (raw: unknown, ...line: unknown[]): Promise<void> =>
  new Keeper(keeperInput.parse(raw), lineSchema.parse(line).flat()).run();

/** It goes on for ever, so with each release: what changes in it is behind `patched()`. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, zoneKeeper);

class Keeper {
  readonly #input: KeeperInput;
  readonly #line: Line;
  /** Those who said that they are about to end. */
  readonly #ending: Set<string>;
  #last: boolean;
  #settled: Settled | undefined;
  #trouble = '';
  /** True when something has happened since the zone was looked at; a new run has looked at nothing yet. */
  #due = true;
  #watching = false;
  /** Since when the zone is let go, or a turn is over, and until when requests from before are given their time. */
  #letGo: { readonly since: string; readonly untilMs: number } | undefined;

  constructor(input: KeeperInput, line: readonly AdmissionRequest[]) {
    this.#input = input;
    this.#line = new Line(line, () => (this.#due = true));
    this.#ending = new Set(input.ending);
    this.#last = input.last;
    setHandler(askSignal, (request) => this.#ask(request));
    setHandler(releaseSignal, (release) => this.#release(release));
    setHandler(standingQuery, (operation) => this.#line.standing(operation));
  }

  async run(): Promise<void> {
    upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [this.#input.zone] });
    for (;;) {
      await this.#wake();
      if (this.#canRest && isLong(this.#input.maxEvents))
        await continueAsNew<typeof zoneKeeper>(this.#rest(), ...this.#line.parts);
      if (!this.#due) return;
      await this.#settle();
      setCurrentDetails(detailsOf(this.#settled, this.#line.requests, this.#trouble));
    }
  }

  /** Returns when there is something to do. */
  async #wake(): Promise<void> {
    const isReady = () => this.#due || (this.#canRest && (isLong(this.#input.maxEvents) || this.#isOver));
    if (this.#letGo === undefined) return condition(isReady);
    const hasCome = await condition(isReady, Math.max(1, this.#letGo.untilMs - Date.now()));
    if (!hasCome) this.#due = true;
  }

  /** False while somebody is being told how it stands, or is given its time: a new run would begin with that anew. */
  get #canRest(): boolean {
    return !this.#line.isTelling && this.#letGo === undefined;
  }

  /** True when the zone is no more, and nobody wants anything of it. */
  get #isOver(): boolean {
    return this.#last && this.#settled?.heldBy === undefined && this.#line.requests.length === 0;
  }

  #ask(request: AdmissionRequest): void {
    if (!requestSchema.safeParse(request).success) return log.warn('Ignored what is no request', { request });
    this.#line.join(request);
    this.#last = false;
    this.#due = true;
  }

  #release(release: Release): void {
    if (!releaseSchema.safeParse(release).success) return log.warn('Ignored what is no release', { release });
    this.#ending.add(release.operation);
    this.#last = release.last;
    this.#due = true;
  }

  async #settle(): Promise<void> {
    this.#due = false;
    const settle = this.#question();
    try {
      const settled = await scheduleActivity<Settled>('keeper.settle', [settle], {
        ...LOOK,
        taskQueue: QUEUES.keeper,
        summary: `looking who may work (${settle.requests.length} in line, ${settle.ending.length} about to end)`,
      });
      this.#trouble = '';
      this.#take(settle, settled);
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      this.#trouble = reasonOf(error);
      setCurrentDetails(detailsOf(this.#settled, this.#line.requests, this.#trouble));
      await sleep(TROUBLE_MS, { summary: 'who holds the zone cannot be settled' });
      this.#due = true;
    }
  }

  #question(): Settle {
    const isQuiet = this.#letGo !== undefined && Date.now() >= this.#letGo.untilMs;
    return {
      zone: this.#input.zone,
      requests: this.#line.front(),
      ending: [...this.#ending],
      ...(isQuiet ? { quiet: this.#letGo?.since } : {}),
      ...(this.#last ? { last: true } : {}),
    };
  }

  #take(settle: Settle, settled: Settled): void {
    const { heldBy, gone, quietMs } = settled;
    const over = quietMs === undefined ? settled.over : heldBy && { since: heldBy.since, quietMs };
    this.#settled = settled;
    for (const operation of settle.ending) this.#ending.delete(operation);
    this.#line.leave(gone);
    if (over === undefined) this.#letGo = undefined;
    else if (this.#letGo?.since !== over.since)
      this.#letGo = { since: over.since, untilMs: Date.now() + over.quietMs };
    this.#line.tell(settle, settled);
    void this.#watch();
  }

  /** Looks at holders, in one activity that adds nothing to the history while nothing changes. */
  async #watch(): Promise<void> {
    if (this.#watching || this.#settled?.fence.operation === '') return;
    this.#watching = true;
    const what = { taskQueue: QUEUES.keeper, summary: 'looking whether holders are at work' };
    try {
      await scheduleActivity('keeper.watch', [{ zone: this.#input.zone }], { ...wait(MONTH_MS), ...what });
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      await sleep(TROUBLE_MS, { summary: 'holders cannot be looked at' });
    } finally {
      this.#watching = false;
      this.#due = true;
    }
  }

  #rest(): KeeperInput {
    return { ...this.#input, ending: [...this.#ending], last: this.#last };
  }
}

/** What the Temporal UI shows of a zone's keeper. */
function detailsOf(settled: Settled | undefined, line: readonly AdmissionRequest[], trouble: string): string {
  const inLine = line.map(
    ({ workflowId, askedAt }) => `- in line: ${escapeMarkdown(workflowId)} since ${askedAt}`,
  );
  return [
    ...(trouble === '' ? [] : [`**admits nobody**: ${escapeMarkdown(trouble)}`]),
    holderIn(settled),
    ...inLine,
  ].join('\n\n');
}

function holderIn(settled: Settled | undefined): string {
  if (settled?.heldBy === undefined) return '- free';
  const { heldBy, holders, fence, turns = [] } = settled;
  const children = holders > 1 ? ` and ${holders - 1} under it` : '';
  if (fence.operation === '')
    return `- let go by ${escapeMarkdown(heldBy.workflowId)}; what it asked for is given its time`;
  if (turns.length > 0)
    return turns
      .map(
        ({ services = [], workflowId, since }) =>
          `- ${services.join(', ')}: held by ${escapeMarkdown(workflowId)} since ${since}`,
      )
      .join('\n\n');
  return `- held by ${escapeMarkdown(heldBy.workflowId)}${children} since ${heldBy.since}, fence ${fence.number}`;
}
