/**
 * A reset in the Temporal UI, or a restore of Temporal's database, takes a run back to a point that the zone has left behind.
 * This interceptor holds back the commands of a reset run until its workflow has decided what to do, and can end a run at
 * any point, as a termination does.
 */
import {
  ApplicationFailure,
  CancellationScope,
  condition,
  setHandler,
  type StartChildWorkflowExecutionInput,
  type WorkflowInterceptorsFactory,
  type WorkflowInternalsInterceptor,
} from '@temporalio/workflow';
// oxlint-disable-next-line no-restricted-imports -- the SDK has no public way to see a reset
import { getActivator } from '@temporalio/workflow/internal';
import { changeKeyOf } from '../../domain/operations/resets.ts';
import { childTerminatedSignal } from './messages.ts';
import { childTerminatedByReset } from './terminated-child.ts';

// Each workflow has its own copy of this module.
let uncheckedResets = 0;
let hasEnded = false;
/** The scope of the workflow's reset handler, whose own commands are not held back. */
let handlerScope: CancellationScope | undefined;
let rejectRun: ((error: unknown) => void) | undefined;
let onEndedOperation: (() => void) | undefined;
/** The keys of the activities that are held back, and of the creations that a reset has discarded and the run not yet repeated. */
const held = new Set<string>();
const unrepeated = new Set<string>();
/** By the id of its first run, ends the wait for a child as its termination would. */
const childWaits = new Map<unknown, () => void>();

const isResetPending = (): boolean => handlerScope !== undefined && uncheckedResets > 0;

const isHeld = (): boolean => hasEnded || (isResetPending() && CancellationScope.current() !== handlerScope);

/** Ends the run with `error`. Nothing else of the workflow runs: no rollback, and no `finally` that calls an activity. */
export function endRun(error: unknown): void {
  hasEnded = true;
  rejectRun?.(error);
}

/**
 * Runs `handler` after each reset. Until it has returned, the workflow starts no activity, child or next run, and does not close. If it throws,
 * the run ends with that error. Call this before the workflow's first command.
 */
export function handleResets(handler: () => Promise<void>): void {
  setHandler(childTerminatedSignal, (runId) => childWaits.get(runId)?.());
  handlerScope = new CancellationScope({ cancellable: false });
  handlerScope
    .run(async () => {
      for (;;) {
        await condition(isResetPending);
        const checked = uncheckedResets;
        await handler();
        uncheckedResets -= checked;
      }
    })
    .catch(endRun);
}

/** True if the run is about to start these changes. */
export const areHeldBack = (keys: readonly string[]): boolean => keys.every((key) => held.has(key));

export function expectRepeats(keys: readonly string[]): void {
  for (const key of keys) if (!held.has(key)) unrepeated.add(key);
}

export const hasUnrepeatedCreations = (): boolean => unrepeated.size > 0;

function noteChild({ seq, options, workflowType }: StartChildWorkflowExecutionInput, runId: string): void {
  const execution = { workflowId: options.workflowId, runId };
  childWaits.set(runId, () => {
    const failure = childTerminatedByReset(workflowType, execution);
    getActivator().completions.childWorkflowComplete.get(seq)?.reject(failure);
  });
}

/** Calls `handler` when an activity is refused because its operation has already written its final record. */
export function handleEndedOperation(handler: () => void): void {
  onEndedOperation = handler;
}

function noteRefusal(error: unknown): void {
  const { cause } = error as Error;
  if (!(cause instanceof ApplicationFailure) || cause.type !== 'Fenced') return;
  const [details] = (cause.details ?? []) as readonly ({ readonly hasEnded?: true } | undefined)[];
  if (details?.hasEnded) onEndedOperation?.();
}

/** Without a reset, `next` is called at once, so that the order of commands stays as it is. */
function unlessHeld<I, R>(input: I, next: (input: I) => Promise<R>): Promise<R> {
  if (!isHeld()) return next(input);
  return CancellationScope.nonCancellable(() => condition(() => !isHeld())).then(() => next(input));
}

/**
 * A run gets a new random seed at the point to which it was reset, also in a replay. The SDK tells neither the workflow nor
 * an interceptor, so this reads the seed from its internals.
 */
function resetDetector(): WorkflowInternalsInterceptor {
  const readSeed = (): string => getActivator().randomnessSeed.join();
  let seed = readSeed();
  return {
    activate(input, next) {
      if (readSeed() !== seed) uncheckedResets += 1;
      seed = readSeed();
      next(input);
    },
  };
}

export const interceptors: WorkflowInterceptorsFactory = () => ({
  internals: [resetDetector()],
  inbound: [
    {
      execute: (input, next) =>
        new Promise((resolve, reject) => {
          rejectRun = reject;
          const whenChecked = (settle: (outcome: unknown) => void) => (outcome: unknown) =>
            void unlessHeld(outcome, async () => settle(outcome));
          next(input).then(whenChecked(resolve), whenChecked(reject));
        }),
    },
  ],
  outbound: [
    {
      scheduleActivity(input, next) {
        const key = changeKeyOf(input.activityType, input.args[0]);
        const isWaiting = isHeld();
        if (isWaiting) held.add(key);
        unrepeated.delete(key);
        const result = unlessHeld(input, (same) => {
          if (isWaiting) held.delete(key);
          return next(same);
        });
        result.catch(noteRefusal);
        return result;
      },
      startChildWorkflowExecution(input, next) {
        const result = unlessHeld(input, next);
        result.then(async ([started]) => noteChild(input, await started)).catch(() => undefined);
        return result;
      },
      continueAsNew: unlessHeld,
    },
  ],
});
