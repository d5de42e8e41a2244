/** The options that every operation accepts, defined once for the CLI and Slack. */
import type { z } from 'zod';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import type { operationInput } from '../../domain/operations/definition.ts';
import { parsePositiveDurationMs } from '../../planning/input/duration.ts';

/** The input fields common to all operations. */
type StartFields = Partial<z.input<typeof operationInput>>;

/** The user who starts an operation, and their start options. */
export type Requester = StartFields & Pick<z.input<typeof operationInput>, 'actor'>;

interface StartOption {
  /** Option name without the leading `--`. */
  readonly name: string;
  /** Placeholder of the value in help text. Absent for a boolean flag. */
  readonly value?: string;
  readonly about: string;
  readonly expected?: string;
  /** Converts the value to input fields. Returns undefined if the value is invalid. */
  readonly input: (value: string) => StartFields | undefined;
}

const ON_FAILURE = ['ask', 'roll-back', 'keep'] as const;

export const START_OPTIONS: readonly StartOption[] = [
  {
    name: 'reason',
    value: '<text>',
    about: 'reason for the operation, saved in the operation record',
    input: (reason) => ({ reason }),
  },
  {
    name: 'if-free',
    about: 'fail instead of queueing if another operation holds the zone lock',
    input: () => ({ whenHeld: 'refuse' }),
  },
  {
    name: 'ask',
    about: 'start the operation and wait for approval of its plan by "op approve" or in Slack',
    input: () => ({ approvedPlan: undefined }),
  },
  {
    name: 'on-failure',
    value: '<what>',
    about: 'what to do when a step fails, instead of asking: roll-back, or keep the resources created so far',
    expected: `one of ${ON_FAILURE.join(', ')}`,
    input: (text) => {
      const onFailure = ON_FAILURE.find((one) => one === text);
      return onFailure && { onFailure };
    },
  },
  {
    name: 'question-deadline',
    value: '<duration>',
    about: 'how long a question waits for an answer before its default applies, e.g. 2h',
    expected: 'a duration, e.g. 30s, 10m, 2h',
    input: (text) => {
      const questionDeadlineMs = parsePositiveDurationMs(text);
      return questionDeadlineMs === undefined ? undefined : { questionDeadlineMs };
    },
  },
];

/**
 * Converts start options to operation input fields.
 *
 * @param given returns an option's value by name; `'true'` for a boolean flag
 * @throws {InvalidInput} listing every invalid option
 */
export function parseStartOptions(given: (name: string) => string | undefined): StartFields {
  const issues: InputIssue[] = [];
  const fields: StartFields = {};
  for (const {
    name,
    value: placeholder,
    expected = 'no value, because it is a flag',
    input,
  } of START_OPTIONS) {
    const value = given(name);
    if (value === undefined) continue;
    const parsed = placeholder === undefined && value !== 'true' ? undefined : input(value);
    if (parsed === undefined) issues.push({ path: `--${name}`, value, expected });
    Object.assign(fields, parsed);
  }
  const tooLong = inputLimitIssue(fields);
  if (tooLong !== undefined) issues.push({ ...tooLong, path: `--${tooLong.path}` });
  if (issues.length > 0) throw new InvalidInput('the options', issues);
  return fields;
}
