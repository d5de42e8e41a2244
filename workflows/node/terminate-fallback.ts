import type { FailureType } from '../../domain/errors.ts';
import { reasonOf, shortened } from '../../domain/failures/failure.ts';
import { needsTurn } from '../runtime/early-approval.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { declined } from '../runtime/questions.ts';

/** What shall become of a machine that has still to wait: `wait`, `terminate` it all the same, or `abort`. */
export function askWhetherItGoes(operation: Operation, machine: string, because: string): Promise<string> {
  needsTurn(operation);
  return operation.ask({
    id: operation.status.nextQuestionId(),
    text: `${shortened(because, 400)}. Wait as long again, terminate ${machine} all the same, or abort?`,
    choices: ['wait', 'terminate', 'abort'],
    default: 'abort',
  });
}

/**
 * Waits for what should be so before a machine goes. When it is not in time a person decides.
 *
 * @param wait gives up with `GaveUp`
 * @param passing failures that no answer of a person changes
 * @returns false when the machine shall go all the same
 */
export async function orTerminate(
  operation: Operation,
  machine: string,
  wait: () => Promise<unknown>,
  ...passing: readonly FailureType[]
): Promise<boolean> {
  for (;;) {
    try {
      await operation.orDecide(`waiting before ${machine} goes`, wait, 'GaveUp', ...passing);
      return true;
    } catch (error) {
      if (failureType(error) !== 'GaveUp') throw error;
      // What follows in further lines is evidence.
      const [because = ''] = reasonOf(error).split('\n');
      const choice = await askWhetherItGoes(operation, machine, because);
      if (choice === 'abort') throw declined(`${machine} stays: ${because}`);
      if (choice === 'terminate') return false;
    }
  }
}
