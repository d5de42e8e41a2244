import {
  type ActivityOptions,
  ApplicationFailure,
  CancellationScope,
  log,
  scheduleActivity,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import type { SweepScope } from '../../activities/cloud/aws/found.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { SweepResult } from '../../activities/zone/sweep-queries.ts';
import type { Lease } from '../../domain/lock/fence.ts';
import { QUEUES } from '../../domain/queues.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationStatus } from './status.ts';
import { wasNotTakenUp } from './failure-types.ts';
import { askAboutUndo, type Asking, type Stuck } from './questions.ts';
import { onQueue, queueOf } from './queues.ts';
import { LOOK, UNDO } from './retries.ts';

/** How to undo one step; registered before its do is scheduled, since a step that timed out may have taken effect. */
export interface UndoEntry {
  readonly kind: Kind;
  /** With what its do returned, once it has: that is found also when somebody changed it since. */
  input: HandlerInput;
  /** Later layers are undone before earlier ones; entries of one layer at the same time. */
  readonly layer: number;
  /** Always undone, also after success: builders, their network. */
  readonly temporary: boolean;
  readonly zone: string | undefined;
  /** True while its do is asked for and has not answered; what it asked for may then appear later. */
  unanswered?: boolean;
}

/** Whose undo it is: without the operation's lease on its zone nothing of the zone may be unmade. */
export interface Undoing {
  readonly status: OperationStatus;
  readonly lease: Lease;
}

/**
 * Runs the undos, later layers first, also under cancellation. Returns what could not be undone: that does not keep
 * the layers before it. A queue on which nobody works is waited for once.
 */
export async function unwind(
  entries: readonly UndoEntry[],
  operation: Undoing,
  patience: ActivityOptions = UNDO,
): Promise<Stuck[]> {
  const stuck: Stuck[] = [];
  const silent = new Set<string>();
  const layers = Map.groupBy(entries, (entry) => entry.layer);
  await CancellationScope.nonCancellable(async () => {
    for (const layer of [...layers.keys()].toSorted((a, b) => b - a)) {
      const ended = (layers.get(layer) ?? []).map((entry) => undoOne(entry, operation, silent, patience));
      stuck.push(...(await Promise.all(ended)).filter((one) => one !== undefined));
    }
  });
  return stuck;
}

async function undoOne(
  { kind, input, zone, unanswered }: UndoEntry,
  { status, lease }: Undoing,
  silent: Set<string>,
  patience: ActivityOptions,
): Promise<Stuck | undefined> {
  const { step } = input.owner;
  const taskQueue = queueOf(kind, zone);
  status.step(step, { state: 'undoing' });
  try {
    if (silent.has(taskQueue)) throw nobodyWorks(taskQueue);
    const undo = { ...input, ...(unanswered ? { mayAppear: true } : {}), lease };
    await scheduleActivity<void>(
      `${kind}.delete`,
      [undo],
      onQueue(taskQueue, { ...patience, summary: `undoing ${step}` }),
    );
    status.step(step, { state: 'undone' });
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    if (wasNotTakenUp(error)) silent.add(taskQueue);
    const because = reasonOf(silent.has(taskQueue) ? nobodyWorks(taskQueue) : error);
    log.error('Cannot undo step', { step, error });
    status.step(step, { state: 'left', error: because });
    return { step, because };
  }
}

const nobodyWorks = (taskQueue: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(`no worker takes anything from "${taskQueue}"`, 'CloudUnavailable');

/** Where workers may come back, as they do after their machine was repaired. */
const PATIENT: ActivityOptions = { ...UNDO, scheduleToStartTimeout: '1 hour' };
/** An undo that takes longer than this is one that people should know of. */
const SLOW_MS = 10 * 60_000;

/** Unwinds, and asks what shall become of what is left until nothing is, or it is to be left. */
export async function unwindOrAsk(
  entries: readonly UndoEntry[],
  operation: Undoing & Asking,
): Promise<readonly Stuck[]> {
  let left = entries;
  for (let patience = UNDO; ;) {
    const stuck = await operation.status.expecting(SLOW_MS, 'undoing what was done', () =>
      unwind(left, operation, patience),
    );
    const choice = stuck.length === 0 ? 'leave' : await askAboutUndo(operation, stuck);
    if (choice === 'leave') return stuck;
    patience = choice === 'wait' ? PATIENT : UNDO;
    left = left.filter(({ input }) => stuck.some(({ step }) => step === input.owner.step));
  }
}

/** After so many looks that are not clean, a person has to look. */
const MAX_LOOKS = 4;

export interface SweepOptions {
  /** Ids of what shall stay, and of what others put there under our tags. */
  readonly kept: ReadonlySet<string>;
  /** How to undo what a step made late. What no step of these made is reported, never deleted: tags can be planted. */
  readonly undos: readonly UndoEntry[];
  /** The only kinds that the scope can hold; all without it. */
  readonly kinds?: readonly Kind[];
  /** The only steps whose work is meant, where `kept` cannot name all that stays. */
  readonly of?: readonly string[] | undefined;
}

/**
 * Proves that nothing of the scope is left but what is kept: looked for twice, the second time after every request that
 * may still be under way has taken effect or died. What a step made late is undone, and looked for again.
 */
export async function sweep(
  scope: SweepScope,
  { kept, undos, kinds, of }: SweepOptions,
  operation: Undoing,
): Promise<string[]> {
  return CancellationScope.nonCancellable(async () => {
    const options = { ...LOOK, taskQueue: QUEUES.aws };
    let clean = 0;
    let found: SweepResult = { left: [], againAfterMs: 0 };
    try {
      for (let round = 1; clean < 2 && (round <= MAX_LOOKS || clean > 0); round++) {
        const summary = `looking for leftovers (${round})`;
        const look = { scope, kept: [...kept], steps: of, ...(kinds === undefined ? {} : { kinds }) };
        found = await scheduleActivity<SweepResult>('sweep', [look], { ...options, summary });
        clean = found.left.length === 0 ? clean + 1 : 0;
        const steps = new Set(found.left.map(({ step }) => step));
        await unwind(
          undos.filter(({ input }) => steps.has(input.owner.step)),
          operation,
        );
        if (clean < 2) await sleep(found.againAfterMs, { summary: 'letting late requests land' });
      }
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      return [`unknown, since it cannot be looked up (${reasonOf(error)})`];
    }
    return found.left.map(({ kind, id }) => `${kind} ${id}`);
  });
}
