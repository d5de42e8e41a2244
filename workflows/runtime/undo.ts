/** Rollback: the stack of registered undos, running them, and the sweep that verifies that no resource is left. */
import {
  type ActivityOptions,
  ApplicationFailure,
  CancellationScope,
  log,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import type { SweepScope } from '../../activities/cloud/aws/found.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { SweepResult } from '../../activities/zone/sweep-queries.ts';
import type { Lease } from '../../domain/lock/fence.ts';
import type { ChildOperation } from '../../domain/operations.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import type { OperationStatus } from './status.ts';
import { isScheduleToStartTimeout } from './failure-types.ts';
import { askAboutFailedUndos, type QuestionContext, type FailedUndo, type UndoGuard } from './questions.ts';
import { withTaskQueue, taskQueueForKind } from './queues.ts';
import { SHORT_ACTIVITY_OPTIONS, UNDO_ACTIVITY_OPTIONS } from './retries.ts';
import { scheduleWithNeededRights } from './admin-certificates.ts';
import { protectsAgainst } from '../../domain/resources/undo-protections.ts';

/**
 * How to undo one step. It is registered before the step is scheduled, since a step that times out may still take
 * effect.
 */
export interface UndoEntry {
  readonly kind: Kind;
  /** Includes the step's result once that is known, so that the resource is found even if it was modified since. */
  input: HandlerInput;
  /** Higher layers are undone first. Entries of the same layer are undone concurrently. */
  readonly layer: number;
  /** If true, the resource is deleted even if the operation succeeds, as an image builder and its network are. */
  readonly temporary: boolean;
  readonly zone: string | undefined;
  /** True until the create activity has returned. Until then, the resource might still appear after it was looked for. */
  unanswered?: boolean;
  /** When the create activity of a temporary resource returned, in epoch milliseconds. */
  answeredAt?: number;
}

/** The undo stack as it is saved for the next run. */
export interface SavedUndoStack {
  readonly entries: readonly UndoEntry[];
  readonly parts?: readonly ChildUndo[];
  readonly stays: readonly string[];
  readonly others: readonly string[];
  readonly areSummedUp?: boolean;
}

/** A step that a child operation ran, and the child operation that undoes it. */
export interface ChildUndo {
  readonly step: string;
  readonly by: ChildOperation;
}

/** The checks that run before a rollback. They are not saved for the next run, which declares them again. */
interface UndoGuards {
  readonly steps?: UndoGuard;
  readonly children?: UndoGuard;
}

/** An operation's undo stack: what a rollback undoes, what is committed, and which resources belong to others. */
export class UndoStack {
  #entries: readonly UndoEntry[] = [];
  #parts: readonly ChildUndo[] = [];
  #stays: string[] = [];
  #areSummedUp = false;
  #guards: UndoGuards = {};
  readonly #others = new Set<string>();
  readonly #plans = new Set<Promise<unknown>>();

  get entries(): readonly UndoEntry[] {
    return this.#entries;
  }

  /** Undos of child operations, in the order of their registration. */
  get parts(): readonly ChildUndo[] {
    return this.#parts;
  }

  get guards(): UndoGuards {
    return this.#guards;
  }

  /** Descriptions of the committed changes, as shown to the user: "web@4…6 have taken over". */
  get stays(): readonly string[] {
    return this.#stays;
  }

  /** True if everything is committed, so that an abort has nothing to undo. */
  get isFullyCommitted(): boolean {
    return this.#stays.length > 0 && this.#entries.length + this.#parts.length === 0;
  }

  /** True if finished steps were collapsed, so that the status no longer lists every committed resource. */
  get areSummedUp(): boolean {
    return this.#areSummedUp;
  }

  /** Ids of resources that are shared or have another owner. A rollback neither deletes nor reports them. */
  get others(): ReadonlySet<string> {
    return this.#others;
  }

  /** The first undo layer above all registered ones, so that a new plan's steps are undone before those of earlier plans. */
  get nextLayer(): number {
    return this.#entries.reduce((top, { layer }) => Math.max(top, layer), 0) + 1;
  }

  get left(): SavedUndoStack {
    const parts = this.#parts.length === 0 ? {} : { parts: this.#parts };
    const summed = this.#areSummedUp ? { areSummedUp: true } : {};
    return { entries: this.#entries, ...parts, ...summed, stays: this.#stays, others: [...this.#others] };
  }

  restore({ entries, parts = [], stays, others, areSummedUp = false }: SavedUndoStack): void {
    this.#areSummedUp = areSummedUp;
    this.#entries = entries;
    this.#parts = parts;
    this.#stays.push(...stays);
    for (const id of others) this.#others.add(id);
  }

  add(entry: UndoEntry): void {
    this.#entries = [...this.#entries, entry];
  }

  /** Drops the undos of the temporary resources, once those are deleted. */
  dropTemporary(): void {
    this.#entries = this.#entries.filter(({ temporary }) => !temporary);
  }

  addChildUndo(part: ChildUndo): void {
    this.#parts = [...this.#parts, part];
  }

  guardSteps(check: UndoGuard): void {
    this.#guards = { ...this.#guards, steps: check };
  }

  guardChildren(check: UndoGuard): void {
    this.#guards = { ...this.#guards, children: check };
  }

  exclude(id: string): void {
    this.#others.add(id);
  }

  /** Commits the steps of one kind (default: all steps) by dropping their undos. The guards go with the last undos. */
  commit(what: string, kind?: Kind): void {
    const rest = kind === undefined ? [] : this.#entries.filter((entry) => entry.kind !== kind);
    if (kind !== undefined && rest.length === this.#entries.length) return;
    this.#entries = rest;
    if (kind === undefined) [this.#parts, this.#guards] = [[], {}];
    this.#stays.push(what);
  }

  /** Replaces the descriptions of all committed changes with one summary. */
  sumUp(what: string): void {
    this.#stays = [what];
    this.#areSummedUp = true;
  }

  /** Registers a running plan so that a rollback can wait for it. A step must not be undone while its activity runs. */
  trackPlan(plan: Promise<unknown>): void {
    this.#plans.add(plan);
    const ended = () => this.#plans.delete(plan);
    plan.then(ended, ended);
  }

  /** Resolves once all running plans have ended. */
  async plansEnded(): Promise<void> {
    await Promise.allSettled(this.#plans);
  }
}

/** The parts of an operation that an undo needs. Deleting a zone's resources requires the lease. */
export interface UndoContext {
  readonly status: OperationStatus;
  readonly lease: Lease;
}

/**
 * Runs the undos, highest layer first, even if the operation is cancelled, and returns the ones that failed. A failure does
 * not stop the others. Once a task queue is found to have no workers, later undos on it fail at once.
 *
 * @param isRollback if true, a resource that limits the harm of a failed undo is kept, and its undo counts as failed
 */
export async function runUndos(
  entries: readonly UndoEntry[],
  operation: UndoContext,
  options: ActivityOptions = UNDO_ACTIVITY_OPTIONS,
  isRollback = false,
): Promise<FailedUndo[]> {
  const stuck: FailedUndo[] = [];
  const deadQueues = new Set<string>();
  const layers = Map.groupBy(entries, (entry) => entry.layer);
  await CancellationScope.nonCancellable(async () => {
    for (const layer of [...layers.keys()].toSorted((a, b) => b - a)) {
      const ended = (layers.get(layer) ?? []).map((entry) => {
        const failed = isRollback ? failedUndoThatNeeds(entry, entries, stuck) : undefined;
        return failed
          ? Promise.resolve(keepStep(entry, failed, operation))
          : undoOne(entry, operation, deadQueues, options);
      });
      stuck.push(...(await Promise.all(ended)).filter((one) => one !== undefined));
    }
  });
  return stuck;
}

/** The failed undo, if any, because of which `entry` must stay. */
export function failedUndoThatNeeds(
  entry: UndoEntry,
  entries: readonly UndoEntry[],
  stuck: readonly FailedUndo[],
): FailedUndo | undefined {
  return stuck.find(({ step }) =>
    entries.some(
      ({ input, kind, layer }) =>
        input.owner.step === step && layer > entry.layer && protectsAgainst(entry.kind, kind),
    ),
  );
}

function keepStep(
  {
    input: {
      owner: { step },
    },
  }: UndoEntry,
  failed: FailedUndo,
  { status }: UndoContext,
): FailedUndo {
  status.step(step, { state: 'left', error: `needed until "${failed.step}" is undone` });
  return { step, because: failed.because };
}

async function undoOne(
  { kind, input, zone, unanswered }: UndoEntry,
  { status, lease }: UndoContext,
  deadQueues: Set<string>,
  options: ActivityOptions,
): Promise<FailedUndo | undefined> {
  const { step } = input.owner;
  const taskQueue = taskQueueForKind(kind, zone);
  status.step(step, { state: 'undoing' });
  try {
    if (deadQueues.has(taskQueue)) throw noWorkerFailure(taskQueue);
    const undo = { ...input, ...(unanswered ? { mayAppear: true } : {}), lease };
    await scheduleWithNeededRights<void>(
      `${kind}.delete`,
      undo,
      withTaskQueue(taskQueue, { ...options, summary: `undoing ${step}` }),
      zone,
    );
    status.step(step, { state: 'undone' });
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    if (isScheduleToStartTimeout(error)) deadQueues.add(taskQueue);
    const because = reasonOf(deadQueues.has(taskQueue) ? noWorkerFailure(taskQueue) : error);
    log.error('Cannot undo step', { step, error });
    status.step(step, { state: 'left', error: because });
    return { step, because };
  }
}

const noWorkerFailure = (taskQueue: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    `no Temporal worker is polling task queue "${taskQueue}"`,
    'CloudUnavailable',
  );

/** Undo options if the user chooses to wait: Temporal workers get an hour to come back, for example after a repair. */
const WAIT_FOR_WORKERS: ActivityOptions = { ...UNDO_ACTIVITY_OPTIONS, scheduleToStartTimeout: '1 hour' };
/** A rollback that takes longer than this shows as `blocked`. */
const SLOW_MS = 10 * 60_000;

/** Runs the undos, and asks the user about failed ones until all succeed or the user gives up. Returns the failed ones. */
export async function runUndosAndAskOnFailure(
  entries: readonly UndoEntry[],
  operation: UndoContext & QuestionContext & { readonly stepGiveUpMs: number | undefined },
): Promise<readonly FailedUndo[]> {
  const { stepGiveUpMs } = operation;
  const usual = { ...UNDO_ACTIVITY_OPTIONS, ...(stepGiveUpMs && { scheduleToCloseTimeout: stepGiveUpMs }) };
  let left = entries;
  for (let options: ActivityOptions = usual; ;) {
    const stuck = await operation.status.withProgressDeadline(SLOW_MS, 'undoing what was done', () =>
      runUndos(left, operation, options, true),
    );
    const choice = stuck.length === 0 ? 'leave' : await askAboutFailedUndos(operation, stuck);
    if (choice === 'leave') return stuck;
    options = choice === 'wait' ? WAIT_FOR_WORKERS : usual;
    left = left.filter(({ input }) => stuck.some(({ step }) => step === input.owner.step));
  }
}

/** Number of searches for leftover resources after which any that remain are reported to the user. */
const MAX_SWEEPS = 4;

export interface SweepOptions {
  /** Ids to ignore: committed resources, and resources of others that carry our tags. */
  readonly kept: ReadonlySet<string>;
  /**
   * Undos for resources that appear late. Anything else is only reported, never deleted, because tags can be forged.
   */
  readonly undos: readonly UndoEntry[];
  /** The kinds to search (default: all). */
  readonly kinds?: readonly Kind[];
  /** Search only for the resources of these steps. Used when `kept` cannot list everything that is committed. */
  readonly of?: readonly string[] | undefined;
}

/** How long ago the last request to create one of these resources can have been sent. 0 if that is unknown. */
const msSinceLastCreate = (undos: readonly UndoEntry[]): number =>
  undos.length === 0
    ? 0
    : Date.now() -
      Math.max(
        ...undos.map(({ answeredAt, unanswered }) => (unanswered ? undefined : answeredAt) ?? Date.now()),
      );

/**
 * Searches for resources that should have been deleted, and returns those that remain. Two searches in a row must find
 * nothing, the second after all in-flight AWS requests have finished. Resources that appear late are undone first.
 */
export async function sweepForLeftoverResources(
  scope: SweepScope,
  { kept, undos, kinds, of }: SweepOptions,
  operation: UndoContext,
): Promise<string[]> {
  return CancellationScope.nonCancellable(async () => {
    let clean = 0;
    let found: SweepResult = { left: [], againAfterMs: 0 };
    try {
      for (let round = 1; clean < 2 && (round <= MAX_SWEEPS || clean > 0); round++) {
        const summary = `checking for leftovers (${round})`;
        const request = { scope, kept: [...kept], steps: of, ...(kinds === undefined ? {} : { kinds }) };
        found = await scheduleReadOnlyActivity.sweep(request, { ...SHORT_ACTIVITY_OPTIONS, summary });
        clean = found.left.length === 0 ? clean + 1 : 0;
        const steps = new Set(found.left.map(({ step }) => step));
        await runUndos(
          undos.filter(({ input }) => steps.has(input.owner.step)),
          operation,
        );
        if (clean < 2)
          await sleep(
            clean === 0 ? found.againAfterMs : Math.max(1, found.againAfterMs - msSinceLastCreate(undos)),
            { summary: 'waiting for in-flight AWS requests' },
          );
      }
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      return [`unknown, because the search for remaining resources failed (${reasonOf(error)})`];
    }
    return found.left.map(({ kind, id }) => `${kind} ${id}`);
  });
}
