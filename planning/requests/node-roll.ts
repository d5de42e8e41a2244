import { ClientError } from '../../connections/errors.ts';

/** A roll has no short input, because the commands that it runs must never come from a workflow's input. */
export function prepare(): Promise<never> {
  return Promise.reject(
    new ClientError(
      'usage',
      'Cannot start NodeRoll from an input: its commands run only in the process that a user starts',
      {
        expectation: '"zonewright node roll"',
      },
    ),
  );
}
