import { ApplicationFailure, TemporalFailure, condition } from '@temporalio/workflow';
import { HOUR, LONGEST_MS } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import type { Question } from '../../domain/explain.ts';
import { isSchedule, type OperationInput, type OperationRow } from '../../domain/operations/row.ts';
import { reasonOf, shortened } from '../../domain/failures/failure.ts';
import { markdownSummary } from '../../domain/text/markdown.ts';
import type { OperationStatus } from './status.ts';
import { failureType, keeping } from './failure-types.ts';

/** Of an operation, what its questions are about. */
export interface Asking {
  readonly status: OperationStatus;
  readonly input: OperationInput;
  readonly row: OperationRow;
  /** What becomes of a failed step. */
  readonly onFailure: OperationInput['onFailure'];
  /** Why the operation ends; from then on nothing is asked. */
  readonly ending: TemporalFailure | undefined;
  end(reason: TemporalFailure): TemporalFailure;
}

/** A registry's refusal has 400 characters, the cause at their end. */
const LONGEST_QUESTION = 1_500;

export type Asked = Pick<Question, 'id' | 'text' | 'choices' | 'default'>;

/** @param deadlineMs when its default is taken; as long as the operation was told without it */
export async function ask(
  operation: Asking,
  question: Asked,
  deadlineMs = operation.input.questionDeadlineMs,
): Promise<string> {
  const { status, input } = operation;
  if (isSchedule(input.actor)) return question.default;
  // One question at a time: a person decides about one thing. Of several that wait, one gets its turn.
  while (status.question) await condition(() => status.question === undefined);
  if (operation.ending) throw operation.ending;
  return pose(status, question, Math.min(deadlineMs, LONGEST_MS));
}

/** Asks, whatever state the operation is in; the default is taken at the deadline. */
async function pose(status: OperationStatus, question: Asked, deadlineMs: number): Promise<string> {
  const at = new Date();
  const deadline = new Date(at.getTime() + deadlineMs).toISOString();
  const mine: Question = { ...question, askedAt: at.toISOString(), deadline };
  const before = status.decisions.length;
  const decision = () => status.decisions.slice(before).find((one) => one.question === mine.id);
  status.open(mine);
  try {
    await condition(() => decision() !== undefined, deadlineMs, {
      summary: markdownSummary(`deadline of question: ${question.text}`),
    });
    return decision()?.choice ?? question.default;
  } finally {
    status.close(mine);
  }
}

/** What could not be undone, and why. */
export interface Stuck {
  readonly step: string;
  readonly because: string;
}

/** While the question stands nobody else can work on the zone. */
const UNDO_QUESTION_MS = HOUR;

/** What shall become of what cannot be undone. Left where nobody may be asked, or nobody answers. */
export async function askAboutUndo(
  operation: Asking,
  stuck: readonly Stuck[],
): Promise<'retry' | 'wait' | 'leave'> {
  const { status, input } = operation;
  if (isSchedule(input.actor) || input.onFailure !== 'ask') return 'leave';
  const steps = stuck.map(({ step }) => `"${step}"`).join(', ');
  const reasons = [...new Set(stuck.map(({ because }) => firstLine(because)))].join('; ');
  const choice = await pose(
    status,
    {
      id: status.nextQuestionId(),
      text: shortened(
        `Cannot undo ${steps}: ${reasons}. Try again, wait an hour for it, or leave it?`,
        LONGEST_QUESTION,
      ),
      choices: ['retry', 'wait', 'leave'],
      default: 'leave',
    },
    Math.min(input.questionDeadlineMs, UNDO_QUESTION_MS),
  );
  return choice as 'retry' | 'wait' | 'leave';
}

/** Ends an operation because a person, or the deadline of a question, said no. */
export const declined = (message: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(message, 'Declined');

async function askAboutFailure(operation: Asking, step: string, error: TemporalFailure): Promise<string> {
  const { status, input } = operation;
  // Past the point of no return there is nothing to roll back to.
  const back = status.noReturn === undefined;
  if (operation.onFailure !== 'ask') return back ? operation.onFailure : 'keep';
  if (isSchedule(input.actor)) return back ? 'roll-back' : 'keep';
  return ask(operation, {
    id: status.nextQuestionId(),
    text: shortened(whatHappened(step, error), LONGEST_QUESTION),
    choices: back ? ['retry', 'roll-back', 'keep'] : ['retry', 'keep'],
    default: back ? operation.row.onFailure : 'keep',
  });
}

/** A wait that was given up says so itself, with its last reason. */
const whatHappened = (step: string, error: TemporalFailure): string => {
  const message = firstLine(reasonOf(error));
  return failureType(error) === 'GaveUp' ? message : `"${step}" failed: ${message}`;
};

/** What follows is evidence, such as a machine's last words; the step's error keeps all of it. */
const firstLine = (message: string): string => message.split('\n')[0] ?? '';

/** Who stands in the way of whom is no question: no answer makes a lost lease or a zone that is there go away. */
const BEYOND_DECISION: readonly string[] = ['Conflict', 'Fenced'] satisfies FailureType[];

/** Returns when a failed step shall be tried again; otherwise ends the operation. */
export async function overcome(operation: Asking, step: string, error: TemporalFailure): Promise<void> {
  if (operation.ending) throw operation.ending;
  if (BEYOND_DECISION.includes(failureType(error)))
    throw operation.end(operation.status.noReturn === undefined ? error : keeping(error));
  const choice = await askAboutFailure(operation, step, error);
  if (choice === 'retry') return;
  throw operation.end(choice === 'keep' ? keeping(error) : error);
}
