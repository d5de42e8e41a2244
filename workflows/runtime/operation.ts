import { CancellationScope, CancelledFailure, workflowInfo } from '@temporalio/workflow';
import { LONGEST_MS, MINUTE } from '../../domain/durations.ts';
import type { Fence, Lease } from '../../domain/lock/fence.ts';
import { operationIdOf } from '../../domain/operations/operation-id.ts';
import type { Wait } from '../../domain/explain.ts';
import type { OperationRow } from '../../domain/operations/row.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationStatus } from './status.ts';
import {
  actsMeanwhile,
  scheduleAct,
  scheduleLook,
  scheduleWait,
  type ActInput,
  type ActName,
  type ActResult,
  type LookInput,
  type LookName,
  type LookResult,
  type WaitInput,
  type WaitName,
  type WaitResult,
} from './activities.ts';
import { mayAct, mustBeApproved } from './approval.ts';
import { RunControl } from './run-control.ts';
import { gaveUpAfter } from './failure-types.ts';
import type { Stuck } from './questions.ts';
import { LOOK, UNDO, wait, WRITE } from './retries.ts';
import { unwind } from './undo.ts';

export interface WaitOptions {
  /** As a person reads it: "builder i-0abc to power off". */
  readonly what: string;
  /** DNS records that somebody has to add. */
  readonly toAdd?: Wait['toAdd'];
  /** Half an hour without it, as long as a gate of a machine may take. */
  readonly giveUpMs?: number;
  /** What happens then, where no person is asked about it as about any failure. */
  readonly then?: string;
  /** After this long without success people are told: state `blocked`. Five minutes without it. */
  readonly progressMs?: number;
  /** How long one attempt may take; a minute without it. */
  readonly attemptMs?: number;
  readonly zone?: string;
  /** In the Temporal UI; "waiting for <what>" without it. */
  readonly summary?: string;
}

export interface MustActOptions {
  readonly zone?: string | undefined;
  /** Without it a day; an hour for what only a worker inside a zone can do, whose border may be dead. */
  readonly giveUpMs?: number;
}

export interface FailedEnd {
  /** True when what was made shall stay. */
  readonly kept: boolean;
  /** Steps that were to be undone. */
  readonly undone: readonly string[];
  /** Those of them that could not be undone. */
  readonly stuck: readonly string[];
}

export type Follow = (end: FailedEnd) => Promise<void>;

/** What one operation works with; made by `runOperation`. Its steps are made by `applyPlan`. */
export class Operation extends RunControl {
  /** Identity written to tags: workflow id and the first run's id, so that a later operation under the same id differs. */
  readonly id: string;
  readonly #fenceOf: () => Fence | undefined;
  readonly #follows: Follow[] = [];
  #endsZone = false;
  /** What the run before has left to the body of this one, where there was one: see `goOn`. */
  left: unknown;

  /** @param fenceOf the lease on the zone, once there is one */
  constructor(
    row: OperationRow,
    input: RunControl['input'],
    status: OperationStatus,
    fenceOf: () => Fence | undefined,
  ) {
    super(row, input, status);
    const { workflowId, firstExecutionRunId } = workflowInfo();
    this.id = operationIdOf(workflowId, firstExecutionRunId);
    this.#fenceOf = fenceOf;
  }

  /** Its lease on the zone, which every effect carries; none where it conflicts with nobody on a zone. */
  get fence(): Fence | undefined {
    return this.#fenceOf();
  }
  /** By what right it changes things; the frame gives it to each act and effect. */
  get lease(): Lease {
    return this.fence ?? { none: this.id };
  }
  /** True once something stays, whatever becomes of the operation. */
  get hasKept(): boolean {
    return this.undos.stays.length > 0;
  }
  get endsZone(): boolean {
    return this.#endsZone;
  }
  get follows(): readonly Follow[] {
    return this.#follows;
  }

  /** Says that the end of this operation is the end of the zone: nobody has to be admitted to it any more. */
  zoneEnds(): void {
    this.#endsZone = true;
  }

  /** Called when the operation has failed and what was to be undone is: what keeps account of its steps follows. */
  afterFailure(follow: Follow): void {
    this.#follows.push(follow);
  }

  /** Looks at something; changes nothing. */
  async look<N extends LookName>(
    name: N,
    input: LookInput<N>,
    summary: string,
    zone?: string,
  ): Promise<LookResult<N>> {
    await this.gate();
    const look = () => scheduleLook(name, input, { ...LOOK, summary }, zone);
    return this.orDecide(summary, look, 'MachineFailed');
  }

  /** Changes something that has no undo. */
  async act<N extends ActName>(
    name: N,
    input: ActInput<N>,
    summary: string,
    zone?: string,
  ): Promise<ActResult<N>> {
    await mayAct(this);
    const act = () => scheduleAct(name, input, this, { ...LOOK, summary }, zone);
    return this.orDecide(summary, act, 'MachineFailed');
  }

  /**
   * Changes something that neither pause, abort nor failure may prevent, such as writing down what was made. It asks
   * nobody: what cannot be done is thrown.
   */
  async mustAct<N extends ActName>(
    name: N,
    input: ActInput<N>,
    summary: string,
    { zone, giveUpMs }: MustActOptions = {},
  ): Promise<ActResult<N>> {
    mustBeApproved(this);
    const patience = zone === undefined ? WRITE : UNDO;
    const options = giveUpMs === undefined ? patience : { ...patience, scheduleToCloseTimeout: giveUpMs };
    return CancellationScope.nonCancellable(() =>
      scheduleAct(name, input, this, { ...options, summary }, zone),
    );
  }

  /** Waits until something has happened; asks when it has not in time. */
  async waitFor<N extends WaitName>(
    name: N,
    input: WaitInput<N>,
    options: WaitOptions,
  ): Promise<WaitResult<N>> {
    await this.#mayWait(name);
    return this.orDecide(options.what, () => this.within(name, input, options), 'MachineFailed');
  }

  /** Waits and asks nobody. @throws {ApplicationFailure} `GaveUp` at the deadline; a refusal as it is */
  async within<N extends WaitName>(
    name: N,
    input: WaitInput<N>,
    { what, then, toAdd, attemptMs, zone, ...options }: WaitOptions,
  ): Promise<WaitResult<N>> {
    await this.#mayWait(name);
    const { summary = `waiting for ${what}` } = options;
    const giveUpMs = Math.min(options.giveUpMs ?? 30 * MINUTE, LONGEST_MS);
    const { progressMs = giveUpMs > 5 * MINUTE ? 5 * MINUTE : undefined } = options;
    const until = new Date(Date.now() + giveUpMs).toISOString();
    const note = {
      what,
      until,
      then: then ?? 'a person decides, or the default is taken',
      progressMs,
      ...(toAdd === undefined ? {} : { toAdd }),
    };
    try {
      return await this.status.during(note, () =>
        scheduleWait(name, input, this, { ...wait(giveUpMs, attemptMs), summary }, zone),
      );
    } catch (error) {
      throw gaveUpAfter(giveUpMs, what, error);
    }
  }

  #mayWait(name: WaitName): Promise<void> {
    return actsMeanwhile(name) ? mayAct(this) : this.gate();
  }

  /** Shows a part of the work as one of its steps. */
  async asStep<T>(step: string, body: () => Promise<T>, summary = step): Promise<T> {
    this.status.step(step, { state: 'running', summary });
    try {
      const result = await body();
      this.status.step(step, { state: 'done' });
      return result;
    } catch (error) {
      this.status.step(step, { state: 'failed', error: reasonOf(error) });
      throw error;
    }
  }

  /**
   * From now on what was made so far stays, whatever becomes of the operation; of one kind, where it is named.
   *
   * @param what is there to stay, as a person reads it
   */
  keep(what: string, kind?: Kind): void {
    this.undos.keep(what, kind);
  }

  /** Undoes at once what was made of a kind. What cannot be undone now is undone again should the operation fail. */
  undoNow(kind: Kind): Promise<readonly Stuck[]> {
    return unwind(
      this.undos.entries.filter((entry) => entry.kind === kind),
      this,
    );
  }

  /**
   * Passes the point of no return: what was made so far stays, and `body` is reached by no abort. What follows can be
   * undone again.
   *
   * @param what why an abort is refused meanwhile, and what stays from now on, as a person reads it
   */
  async pastReturn<T>(what: string, body: () => Promise<T>): Promise<T> {
    await this.gate();
    this.undos.keep(what);
    this.status.pastReturn(what);
    const result = await CancellationScope.nonCancellable(body);
    this.status.pastReturn(undefined);
    // A cancel from the Temporal UI, which nobody could refuse, counts from here on.
    if (CancellationScope.current().consideredCancelled) this.end(new CancelledFailure('Aborted'));
    return result;
  }
}
