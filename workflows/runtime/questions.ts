/** Questions that an operation asks the user, including what to do about a failed step or a failed undo. */
import { ApplicationFailure, TemporalFailure, condition, isCancellation, sleep } from '@temporalio/workflow';
import { HOUR, MAX_DURATION_MS, MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import type { OperationQuestion } from '../../domain/explain.ts';
import {
  isStartedBySchedule,
  type OperationInput,
  type OperationDefinition,
} from '../../domain/operations/definition.ts';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import { markdownSummary } from '../../domain/text/markdown.ts';
import type { OperationStatus } from './status.ts';
import type { StopPoints } from './stop-points.ts';
import type { PassingRepairs } from './passing-repairs.ts';
import { failureType, isTimeout, markFailureAsNoRollback } from './failure-types.ts';
import { isForAutoscaling } from '../../domain/autoscaling/watch.ts';

/** The parts of an operation that asking a question needs. */
export interface QuestionContext {
  readonly status: OperationStatus;
  readonly input: OperationInput;
  readonly row: OperationDefinition;
  readonly stops: StopPoints;
  readonly repairs: PassingRepairs;
  /** The failure policy: ask, roll back, or keep. */
  readonly onFailure: OperationInput['onFailure'];
  /** The failure that is ending the operation, if any. No question is asked after it is set. */
  readonly ending: TemporalFailure | undefined;
  /** Names the safety step in progress, which the user may skip if it fails. */
  readonly skipping?: string | undefined;
  /** True once an urgent operation has preempted this operation. */
  readonly isPreempted?: boolean;
  end(reason: TemporalFailure): TemporalFailure;
}

/** Maximum length of a question. It fits a container registry's error: about 400 characters, with the cause last. */
const LONGEST_QUESTION = 1_500;

export type QuestionSpec = Pick<OperationQuestion, 'id' | 'text' | 'choices' | 'default'>;

/**
 * Asks the user a question and returns the choice. The default applies at once if a schedule or the pool watch started
 * the operation, or if an abort is waiting for it.
 *
 * @param deadlineMs time until the default answer applies (default: the operation's `questionDeadlineMs`)
 */
export async function askUser(
  operation: QuestionContext,
  question: QuestionSpec,
  deadlineMs = operation.input.questionDeadlineMs,
): Promise<string> {
  const { status, input } = operation;
  const isUnattended =
    isStartedBySchedule(input.actor) || (isForAutoscaling(input) && !question.choices.includes('approve'));
  if (isUnattended || operation.stops.isAbortDeferred) return question.default;
  // Only one question is open at a time. The others wait here.
  while (status.question) await condition(() => status.question === undefined);
  if (operation.ending) throw operation.ending;
  return openQuestion(status, question, Math.min(deadlineMs, MAX_DURATION_MS));
}

/** Asks a question even if the operation is already failing, and returns the answer, or the default at the deadline. */
async function openQuestion(
  status: OperationStatus,
  question: QuestionSpec,
  deadlineMs: number,
): Promise<string> {
  const at = new Date();
  const deadline = new Date(at.getTime() + deadlineMs).toISOString();
  const mine: OperationQuestion = { ...question, askedAt: at.toISOString(), deadline };
  const before = status.decisions.length;
  const decision = () => status.decisions.slice(before).find((one) => one.question === mine.id);
  const isRepeat = status.resemblesEarlierQuestion(mine);
  status.open(mine);
  if (isRepeat) requireIdAtFirst(status, mine);
  try {
    await condition(() => decision() !== undefined, deadlineMs, {
      summary: markdownSummary(`deadline of question: ${question.text}`),
    });
    return decision()?.choice ?? question.default;
  } finally {
    status.close(mine);
  }
}

/** How long a repeated question accepts only answers that name it. A user needs about this long to read and answer it. */
const ID_REQUIRED_MS = 30_000;

/**
 * Keeps a late answer, such as a second click on `retry`, from answering this question. It uses a timer and not the clock:
 * if the worker is down, an early signal is handled late, but still before the timer.
 */
function requireIdAtFirst(status: OperationStatus, question: OperationQuestion): void {
  status.requireQuestionId(new Date(Date.now() + ID_REQUIRED_MS).toISOString());
  const isClosed = () => status.question !== question;
  condition(isClosed, ID_REQUIRED_MS, { summary: `answers must name question ${question.id}` }).then(
    () => {
      if (!isClosed()) status.requireQuestionId(undefined);
    },
    (error: unknown) => {
      if (!isCancellation(error)) throw error;
    },
  );
}

/** A step whose undo failed, and why. */
export interface FailedUndo {
  readonly step: string;
  readonly because: string;
}

/** How long the user has to answer about a failed undo. It is short because the operation holds the zone lock meanwhile. */
const UNDO_QUESTION_MS = HOUR;

/** Asks the user what to do about failed undos. Returns `leave` if the operation is unattended or gets no answer. */
export async function askAboutFailedUndos(
  operation: QuestionContext,
  stuck: readonly FailedUndo[],
): Promise<'retry' | 'wait' | 'leave'> {
  const { status, input } = operation;
  if (isStartedBySchedule(input.actor) || input.onFailure !== 'ask' || operation.isPreempted) return 'leave';
  const steps = stuck.map(({ step }) => `"${step}"`).join(', ');
  const reasons = [...new Set(stuck.map(({ because }) => firstLine(because)))].join('; ');
  const choice = await openQuestion(
    status,
    {
      id: status.nextQuestionId(),
      text: truncateMiddle(
        `Cannot undo ${steps}: ${reasons}. Try again, wait up to an hour for a Temporal worker, or leave the resources in place?`,
        LONGEST_QUESTION,
      ),
      choices: ['retry', 'wait', 'leave'],
      default: 'leave',
    },
    Math.min(input.questionDeadlineMs, UNDO_QUESTION_MS),
  );
  return choice as 'retry' | 'wait' | 'leave';
}

/** Says why an undo would leave nothing that works, or returns `undefined` if it is safe. */
export type UndoGuard = () => Promise<string | undefined>;

/**
 * Guards an undo that could remove the last thing that works. Without an answer, everything is kept.
 *
 * @param check says why the undo is unsafe
 * @returns that reason, if the undo must not run
 */
export async function whyUndoIsRefused(
  operation: QuestionContext,
  check: UndoGuard,
): Promise<string | undefined> {
  for (let why = await check(); why !== undefined; why = await check()) {
    const choice = await askAboutUnsafeUndo(operation, why);
    if (choice !== 'retry') return choice === 'keep' ? why : undefined;
  }
  return undefined;
}

async function askAboutUnsafeUndo({ status, input }: QuestionContext, why: string): Promise<string> {
  if (isStartedBySchedule(input.actor) || input.onFailure !== 'ask') return 'keep';
  const question = {
    id: status.nextQuestionId(),
    text: truncateMiddle(
      `${firstLine(why)}. Check again, continue the rollback, or keep both the old and the new?`,
      LONGEST_QUESTION,
    ),
    choices: ['retry', 'continue', 'keep'],
    default: 'keep',
  };
  return openQuestion(status, question, Math.min(input.questionDeadlineMs, MAX_DURATION_MS));
}

/** Creates the non-retryable `Declined` failure that ends an operation when a question is answered with a refusal. */
export const createDeclinedFailure = (message: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(message, 'Declined');

/** The zone lacks a machine while this question is open, so its default applies soon. */
const RETRY_QUESTION_MS = 5 * MINUTE;

/** The delay before a retry about which no user was asked. */
const RETRY_DELAY_MS = 10_000;

async function askAboutFailure(
  operation: QuestionContext,
  step: string,
  error: TemporalFailure,
  retries: number,
): Promise<string> {
  const { status, input, stops, skipping, onFailure } = operation;
  const canRollBack = !stops.isAtCommitPoint;
  if (onFailure === 'keep') return 'keep';
  const mustRetry = stops.retriesByDefault(retries);
  if (onFailure === 'roll-back' || isStartedBySchedule(input.actor)) {
    if (!mustRetry) return canRollBack ? 'roll-back' : 'keep';
    await sleep(RETRY_DELAY_MS, { summary: 'waiting before a retry' });
    return 'retry';
  }
  const hint = skipping === undefined ? '' : `. Answer "skip" to continue without ${skipping}.`;
  const question = {
    id: status.nextQuestionId(),
    text: truncateMiddle(failureText(step, error) + hint, LONGEST_QUESTION),
    choices: ['retry', ...(canRollBack ? ['roll-back'] : []), 'keep', ...(skipping ? ['skip'] : [])],
    default: mustRetry ? 'retry' : canRollBack ? operation.row.onFailure : 'keep',
  };
  if (isTimeout(error)) operation.repairs.timeoutQuestion = question.id;
  return askUser(
    operation,
    question,
    Math.min(input.questionDeadlineMs, mustRetry ? RETRY_QUESTION_MS : Infinity),
  );
}

/** Describes a failed step for the user. A timeout's message is used as it is, because it already names the wait. */
const failureText = (step: string, error: TemporalFailure): string => {
  const message = firstLine(reasonOf(error));
  return failureType(error) === 'GaveUp' ? message : `"${step}" failed: ${message}`;
};

/** Returns the first line of an error message. Later lines are diagnostics, such as a machine's console output. */
const firstLine = (message: string): string => message.split('\n')[0] ?? '';

/** Failure types that end the operation without a question: a retry cannot restore a lost lease or resolve a conflict. */
const FATAL_TYPES: readonly string[] = ['Conflict', 'Fenced'] satisfies FailureType[];

const SKIPPED = 'Skipped';
export const isSkip = (error: unknown): boolean =>
  error instanceof ApplicationFailure && error.type === SKIPPED;

/** Applies the failure policy to a failed step. Returns if the step is to be retried; otherwise ends the operation. */
export async function handleStepFailure(
  operation: QuestionContext,
  step: string,
  error: TemporalFailure,
  retries: number,
): Promise<void> {
  if (operation.ending) throw operation.ending;
  if (FATAL_TYPES.includes(failureType(error)))
    throw operation.end(operation.stops.isAtCommitPoint ? markFailureAsNoRollback(error) : error);
  const choice = await askAboutFailure(operation, step, error, retries);
  if (choice === 'retry') return;
  if (choice === 'skip') throw ApplicationFailure.nonRetryable(`skipped: ${reasonOf(error)}`, SKIPPED);
  throw operation.end(choice === 'keep' ? markFailureAsNoRollback(error) : error);
}
