import type { FailureType } from '../../domain/errors.ts';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';

/** Asks the user whether to `wait` longer, `terminate` the machine anyway, or `abort`. */
export function askWhetherToTerminate(
  operation: Operation,
  machine: string,
  because: string,
): Promise<string> {
  operation.requireZoneLock();
  return operation.ask({
    id: operation.status.nextQuestionId(),
    text: `${truncateMiddle(because, 400)}. Wait again, terminate ${machine} anyway, or abort?`,
    choices: ['wait', 'terminate', 'abort'],
    default: 'abort',
  });
}

/**
 * Waits for a precondition of terminating a machine, and asks the user if the wait times out.
 *
 * @param wait fails with `GaveUp` on timeout
 * @param rethrown failure types that are thrown without asking, because no answer would help
 * @returns false if the user chose to terminate the machine anyway
 */
export async function waitOrAskToTerminateMachine(
  operation: Operation,
  machine: string,
  wait: () => Promise<unknown>,
  ...rethrown: readonly FailureType[]
): Promise<boolean> {
  for (;;) {
    try {
      await operation.askOnFailure(`waiting to terminate ${machine}`, wait, 'GaveUp', ...rethrown);
      return true;
    } catch (error) {
      if (failureType(error) !== 'GaveUp') throw error;
      // The first line is the reason; the remaining lines are diagnostic output.
      const [because = ''] = reasonOf(error).split('\n');
      const choice = await askWhetherToTerminate(operation, machine, because);
      if (choice === 'abort') throw createDeclinedFailure(`${machine} was not removed: ${because}`);
      if (choice === 'terminate') return false;
    }
  }
}
