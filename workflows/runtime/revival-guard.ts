/**
 * A reset in the Temporal UI, or a restore of Temporal's database, takes a run back to a point that the zone has left behind.
 * This interceptor holds back the commands of a reset run until its workflow has decided what to do, and can end a run at
 * any point, as a termination does.
 */
import {
  ApplicationFailure,
  CancellationScope,
  condition,
  type WorkflowInterceptorsFactory,
  type WorkflowInternalsInterceptor,
} from '@temporalio/workflow';
// oxlint-disable-next-line no-restricted-imports -- see resetDetector
import { getActivator } from '@temporalio/workflow/lib/global-attributes.js';
import { isPatched } from '../patches.ts';

// Each workflow has its own copy of this module.
let isReset = false;
let hasEnded = false;
/** The scope of the workflow's reset handler, whose own commands are not held back. */
let handlerScope: CancellationScope | undefined;
let rejectRun: ((error: unknown) => void) | undefined;
let onEndedOperation: (() => void) | undefined;

function isResetPending(): boolean {
  if (handlerScope === undefined) return false;
  isReset &&= isPatched('guards-resets');
  return isReset;
}

const isHeld = (): boolean => hasEnded || (isResetPending() && CancellationScope.current() !== handlerScope);

/** Ends the run with `error`. Nothing else of the workflow runs: no rollback, and no `finally` that calls an activity. */
export function endRun(error: unknown): void {
  hasEnded = true;
  rejectRun?.(error);
}

/**
 * Runs `handler` after each reset. Until it has returned, the workflow starts no activity, child or next run. If it throws,
 * the run ends with that error. Call this before the workflow's first command.
 */
export function handleResets(handler: () => Promise<void>): void {
  handlerScope = new CancellationScope({ cancellable: false });
  handlerScope
    .run(async () => {
      for (;;) {
        await condition(isResetPending);
        await handler();
        isReset = false;
      }
    })
    .catch(endRun);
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
      isReset ||= readSeed() !== seed;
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
          next(input).then(resolve, reject);
        }),
    },
  ],
  outbound: [
    {
      scheduleActivity(input, next) {
        const result = unlessHeld(input, next);
        result.catch(noteRefusal);
        return result;
      },
      startChildWorkflowExecution: unlessHeld,
      continueAsNew: unlessHeld,
    },
  ],
});
