/** Options that every operation can be started with, from wherever: each is written here and nowhere else. */
import type { z } from 'zod';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import type { operationInput } from '../../domain/operations/row.ts';
import { durationMs } from '../duration.ts';

/** What every operation's input may begin with. */
type StartFields = Partial<z.input<typeof operationInput>>;

/** Who starts an operation, and how. */
export type Asker = StartFields & Pick<z.input<typeof operationInput>, 'actor'>;

interface StartOption {
  /** As it stands after `--`. */
  readonly name: string;
  /** What follows it; nothing after a switch. */
  readonly value?: string;
  readonly about: string;
  readonly expected?: string;
  /** Its part of the operation's input; undefined where the value is not as expected. */
  readonly input: (value: string) => StartFields | undefined;
}

const ON_FAILURE = ['ask', 'roll-back', 'keep'] as const;

export const START_OPTIONS: readonly StartOption[] = [
  {
    name: 'reason',
    value: '<text>',
    about: 'why; kept in the record',
    input: (reason) => ({ reason }),
  },
  {
    name: 'if-free',
    about: 'be refused when another operation holds the zone, instead of standing in line',
    input: () => ({ whenHeld: 'refuse' }),
  },
  {
    name: 'ask',
    about: 'let the operation ask for the approval of its plan: "op approve" or a button in Slack gives it',
    input: () => ({ approvedPlan: undefined }),
  },
  {
    name: 'on-failure',
    value: '<what>',
    about: 'what to do when a step fails, without asking anybody: roll-back or keep',
    expected: `one of ${ON_FAILURE.join(', ')}`,
    input: (text) => {
      const onFailure = ON_FAILURE.find((one) => one === text);
      return onFailure && { onFailure };
    },
  },
  {
    name: 'question-deadline',
    value: '<duration>',
    about: 'how long a question waits for an answer before its default is taken, e.g. 2h',
    expected: 'a duration, e.g. 30s, 10m, 2h',
    input: (text) => {
      const questionDeadlineMs = durationMs(text);
      return questionDeadlineMs === undefined ? undefined : { questionDeadlineMs };
    },
  },
];

/**
 * What these options make of an operation's input.
 *
 * @param given text that follows an option, by its name; `true` for a switch
 * @throws {InvalidInput} naming each wrong one with what was expected
 */
export function startFields(given: (name: string) => string | undefined): StartFields {
  const issues: InputIssue[] = [];
  const fields: StartFields = {};
  for (const { name, value: takes, expected = 'nothing: it is a switch', input } of START_OPTIONS) {
    const value = given(name);
    if (value === undefined) continue;
    const own = takes === undefined && value !== 'true' ? undefined : input(value);
    if (own === undefined) issues.push({ path: `--${name}`, value, expected });
    Object.assign(fields, own);
  }
  const tooLong = inputLimitIssue(fields);
  if (tooLong !== undefined) issues.push({ ...tooLong, path: `--${tooLong.path}` });
  if (issues.length > 0) throw new InvalidInput('the options', issues);
  return fields;
}
