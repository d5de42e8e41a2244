/**
 * ZoneKeeper: the lock manager of one zone. It admits one operation at a time, or several whose scopes do not conflict.
 *
 * 1. Wait for a lock request, a release, or the end of a lock holder.
 * 2. Decide who holds the lock, with one conditional write to the zone store (`keeper.settle`).
 * 3. Signal each requester that it is granted, refused or queued, and start over.
 *
 * The lock lives in the zone store, so no decision depends on this workflow's state. The workflow holds only the first
 * 500 requests of the queue, and queued operations check periodically that they are still in it. There is nothing to undo.
 */
import {
  condition,
  continueAsNew,
  log,
  setCurrentDetails,
  setHandler,
  setWorkflowOptions,
  sleep,
  TemporalFailure,
  upsertSearchAttributes,
} from '@temporalio/workflow';
import { z } from 'zod';
import { lockRequestSchema, type LockRequest } from '../../domain/lock/leases.ts';
import {
  lockReleaseSchema,
  type LockReleaseRequest,
  type ReconcileLockInput,
  type ReconcileLockResult,
} from '../../domain/lock/messages.ts';
import { MAX_QUEUE_LENGTH } from '../../domain/lock/waiting-list.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { lockRequestSignal, lockReleaseSignal, lockQueuePositionQuery } from '../runtime/messages.ts';
import { SHORT_ACTIVITY_OPTIONS, pollingOptions } from '../runtime/retries.ts';
import { isHistoryLong } from '../runtime/continue-as-new.ts';
import { LockQueue, lockQueueSchema, type CarriedRequest } from './queue.ts';
import { scheduleActivityWithoutLockLease } from '../runtime/activities.ts';

const keeperInput = z.object({
  zone: z.string().min(1),
  /** Continue as new when the history has this many events. */
  maxEvents: z.number().int().min(20).default(400),
  /** `ending` and `last` are carried over from the previous run. The lock queue is passed as further arguments. */
  ending: z.array(z.string()).default([]),
  last: z.boolean().default(false),
});
type KeeperInput = z.output<typeof keeperInput>;

/** Retry delay when the zone store cannot be read or written. No operation is admitted meanwhile. */
const RETRY_MS = 15_000;
const MONTH_MS = 30 * 24 * 3_600_000;
/** The number of queued operations that Current Details lists. */
const MAX_LISTED = 20;

export const zoneKeeper = async (raw: unknown, ...queue: unknown[]): Promise<void> =>
  new LockManager(keeperInput.parse(raw), lockQueueSchema.parse(queue).flat()).run();

/** ZoneKeeper is long-lived, so it moves to each new worker version. A new release resets it to the start of its run. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, zoneKeeper);

class LockManager {
  readonly #input: KeeperInput;
  readonly #queue: LockQueue;
  /** Operations that have released the lock and are about to close. */
  readonly #ending: Set<string>;
  #last: boolean;
  #settled: ReconcileLockResult | undefined;
  #error = '';
  /** True if the lock must be re-evaluated: at the start of a run, and after any event since the last decision. */
  #due = true;
  #watching = false;
  /** The wait for a former lock holder's in-flight requests, if any: when it lost the lock, and when the wait ends. */
  #quietPeriod: { readonly since: string; readonly untilMs: number } | undefined;

  constructor(input: KeeperInput, queue: readonly CarriedRequest[]) {
    this.#input = input;
    this.#queue = new LockQueue(queue, () => (this.#due = true));
    this.#ending = new Set(input.ending);
    this.#last = input.last;
    setHandler(lockRequestSignal, (request) => this.#ask(request));
    setHandler(lockReleaseSignal, (release) => this.#release(release));
    setHandler(lockQueuePositionQuery, (operation, request) =>
      this.#queue.standing(operation, lockRequestSchema.safeParse(request).data),
    );
  }

  async run(): Promise<void> {
    upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [this.#input.zone] });
    for (;;) {
      await this.#wake();
      if (this.#shouldContinueAsNew && this.#queue.isSignalling)
        await condition(() => !this.#queue.isSignalling);
      if (this.#canContinueAsNew && isHistoryLong(this.#input.maxEvents))
        await continueAsNew<typeof zoneKeeper>(this.#nextInput(), ...this.#queue.batches);
      if (!this.#due) return;
      await this.#settle();
      this.#showDetails();
    }
  }

  #showDetails(): void {
    setCurrentDetails(detailsOf(this.#settled, this.#queue.requests, this.#error));
  }

  /** Waits until the lock must be re-evaluated, or until the workflow should continue as new or end. */
  async #wake(): Promise<void> {
    const isReady = () =>
      this.#due || (this.#canContinueAsNew && (isHistoryLong(this.#input.maxEvents) || this.#isOver));
    if (this.#quietPeriod === undefined) return condition(isReady);
    const isWoken = await condition(isReady, Math.max(1, this.#quietPeriod.untilMs - Date.now()));
    if (!isWoken) this.#due = true;
  }

  /** True unless a signal is being sent or a former holder's requests are being waited out. A new run would restart both. */
  get #canContinueAsNew(): boolean {
    return !this.#queue.isSignalling && this.#quietPeriod === undefined;
  }

  get #shouldContinueAsNew(): boolean {
    return this.#quietPeriod === undefined && isHistoryLong(this.#input.maxEvents);
  }

  /** True once the zone is destroyed and no operation holds or wants its lock. */
  get #isOver(): boolean {
    return this.#last && this.#settled?.heldBy === undefined && this.#queue.requests.length === 0;
  }

  #ask(request: LockRequest): void {
    if (!lockRequestSchema.safeParse(request).success)
      return log.warn('Ignored an invalid lock request', { request });
    this.#last = false;
    const isAnswered = this.#queue.join(request, !this.#shouldContinueAsNew);
    if (isAnswered) this.#showDetails();
    else this.#due = true;
  }

  #release(release: LockReleaseRequest): void {
    if (!lockReleaseSchema.safeParse(release).success)
      return log.warn('Ignored an invalid lock release', { release });
    this.#ending.add(release.operation);
    this.#queue.withdraw(release.operation);
    this.#last = release.last;
    this.#due = true;
  }

  async #settle(): Promise<void> {
    this.#due = false;
    const settle = this.#settleInput();
    try {
      const settled = await scheduleActivityWithoutLockLease['keeper.settle'](settle, {
        ...SHORT_ACTIVITY_OPTIONS,
        taskQueue: TASK_QUEUES.keeper,
        summary: `assigning the lock (${settle.requests.length} queued, ${settle.ending.length} releasing)`,
      });
      this.#error = '';
      this.#applySettled(settle, settled);
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      this.#error = reasonOf(error);
      this.#showDetails();
      await sleep(RETRY_MS, { summary: 'retry delay: cannot assign the lock' });
      this.#due = true;
    }
  }

  #settleInput(): ReconcileLockInput {
    const isQuiet = this.#quietPeriod !== undefined && Date.now() >= this.#quietPeriod.untilMs;
    return {
      zone: this.#input.zone,
      requests: this.#queue.front(),
      ending: [...this.#ending],
      ...(isQuiet ? { quiet: this.#quietPeriod?.since } : {}),
      ...(this.#last ? { last: true } : {}),
    };
  }

  #applySettled(settle: ReconcileLockInput, settled: ReconcileLockResult): void {
    const { heldBy, quietMs } = settled;
    const over = quietMs === undefined ? settled.over : heldBy && { since: heldBy.since, quietMs };
    this.#settled = settled;
    for (const operation of settle.ending) this.#ending.delete(operation);
    if (over === undefined) this.#quietPeriod = undefined;
    else if (this.#quietPeriod?.since !== over.since)
      this.#quietPeriod = { since: over.since, untilMs: Date.now() + over.quietMs };
    this.#queue.answer(settle, settled);
    void this.#watch();
  }

  /** Monitors the lock holders in one long activity, which adds no history events while nothing changes. */
  async #watch(): Promise<void> {
    if (this.#watching || this.#settled?.fence.operation === '') return;
    this.#watching = true;
    const what = {
      taskQueue: TASK_QUEUES.keeper,
      summary: 'checking that the lock holders are still running',
    };
    try {
      await scheduleActivityWithoutLockLease['keeper.watch'](
        { zone: this.#input.zone },
        { ...pollingOptions(MONTH_MS), ...what },
      );
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      await sleep(RETRY_MS, { summary: 'retry delay: cannot check the lock holders' });
    } finally {
      this.#watching = false;
      this.#due = true;
    }
  }

  #nextInput(): KeeperInput {
    return { ...this.#input, ending: [...this.#ending], last: this.#last };
  }
}

/** The lock manager's Current Details in the Temporal UI. */
function detailsOf(
  settled: ReconcileLockResult | undefined,
  queue: readonly LockRequest[],
  error: string,
): string {
  const queued = queue
    .slice(0, MAX_LISTED)
    .map(({ workflowId, askedAt }) => `- queued: ${escapeMarkdown(workflowId)} since ${askedAt}`);
  const more = `${queue.length >= MAX_QUEUE_LENGTH ? 'at least ' : ''}${queue.length - MAX_LISTED} more`;
  return [
    ...(error === '' ? [] : [`**cannot grant the lock**: ${escapeMarkdown(error)}`]),
    holderText(settled),
    ...queued,
    ...(queue.length > MAX_LISTED ? [`- queued: ${more}`] : []),
  ].join('\n\n');
}

function holderText(settled: ReconcileLockResult | undefined): string {
  if (settled?.heldBy === undefined) return '- free';
  const { heldBy, holders, fence, turns = [] } = settled;
  const children = holders > 1 ? ` and ${holders - 1} of its child operations` : '';
  if (fence.operation === '')
    return `- zone lock released by ${escapeMarkdown(heldBy.workflowId)}; waiting for that operation's in-flight requests`;
  if (turns.length > 0)
    return turns
      .map(
        ({ services, part, workflowId, since }) =>
          `- ${services?.join(', ') ?? (part ? `all ${part}` : 'a repair')}: held by ${escapeMarkdown(workflowId)} since ${since}`,
      )
      .join('\n\n');
  return `- zone lock held by ${escapeMarkdown(heldBy.workflowId)}${children} since ${heldBy.since}, fencing token ${fence.number}`;
}
