import { ApplicationFailure, setHandler } from '@temporalio/workflow';
import { operationControlArgs, decisionArgsSchema, formatPausedBy } from '../../domain/explain.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { formatUserIdentity, reasonSuffix } from '../../domain/text/actors.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import type { OperationStatus } from './status.ts';
import {
  abortUpdate,
  decideUpdate,
  explainQuery,
  pauseUpdate,
  progressQuery,
  resumeUpdate,
  type ControlArgs,
} from './messages.ts';

const refuse = (message: string) => ApplicationFailure.nonRetryable(message, 'Declined');

/** Throws if an update's arguments exceed the input limits. Call it only in update validators, which replay skips. */
function mustBeWithinLimits(args: ControlArgs): void {
  const issue = inputLimitIssue(args);
  if (issue !== undefined) throw refuse(`Invalid ${issue.path}: expected ${issue.expected}`);
}

/** Returns text that names who already answered the question and how, or an empty string if it was not answered. */
function earlierAnswerText({ decisions }: OperationStatus, question: string): string {
  const decision = decisions.findLast((one) => one.question === question);
  return decision === undefined
    ? ''
    : `${formatUserIdentity(decision)} has already decided "${decision.choice}", `;
}

/** The status line that an aborted operation shows during its rollback. */
export const ABORTED_OPERATION_STATUS_LINE = 'aborted: undoing what was done';

/** Who aborted the operation and why, e.g. ` (bob: superseded by …)`. Empty if no reason was given. */
export function abortReasonText({ decisions }: OperationStatus): string {
  const decision = decisions.findLast(({ question }) => question === 'abort');
  return decision?.reason ? ` (${formatUserIdentity(decision)}${reasonSuffix(decision.reason)})` : '';
}

/**
 * Installs the `explain` and `progress` queries and the pause, resume, abort and decide updates, with their
 * validators.
 */
export function installOperationHandlers(status: OperationStatus, abort: () => void): void {
  let aborting = false;
  const ended = () => hasEnded(status.phase);
  const mustBeOpen = () => {
    if (ended()) throw refuse(`Cannot change an operation that has ended (${status.phase})`);
  };
  const mustBeControl = (args: ControlArgs) => {
    if (!operationControlArgs.safeParse(args).success)
      throw refuse('Invalid arguments: expected {actor, reason}');
    mustBeWithinLimits(args);
    mustBeOpen();
    if (status.phase === 'undoing') throw refuse('Cannot change an operation while it is rolling back');
  };
  setHandler(explainQuery, () => status.explain());
  setHandler(progressQuery, () => status.progress());
  setHandler(
    pauseUpdate,
    ({ actor, actorName, reason = '' }) => {
      status.pause({
        by: actor,
        ...(actorName === undefined ? {} : { byName: actorName }),
        reason,
        since: new Date().toISOString(),
      });
      return 'paused before its next step';
    },
    {
      validator: (args) => {
        mustBeControl(args);
        if (status.paused) throw refuse(`Cannot pause: paused already by ${formatPausedBy(status.paused)}`);
      },
    },
  );
  setHandler(
    resumeUpdate,
    () => {
      status.resume();
      return 'resumed';
    },
    {
      validator: (args) => {
        mustBeControl(args);
        if (!status.paused) throw refuse('Cannot resume: the operation is not paused');
      },
    },
  );
  setHandler(
    abortUpdate,
    ({ actor, actorName, reason = '' }) => {
      aborting = true;
      status.decided({ question: 'abort', choice: 'abort', actor, actorName, reason });
      status.undoing(ABORTED_OPERATION_STATUS_LINE);
      abort();
      return 'aborting: what was done is being undone';
    },
    {
      validator: (args) => {
        if (aborting && !ended()) throw refuse('Cannot abort: the operation is already being aborted');
        mustBeControl(args);
        if (status.noReturn !== undefined) throw refuse(`Cannot abort: ${status.noReturn}`);
      },
    },
  );
  setHandler(
    decideUpdate,
    ({ question, choice, reason = '', actor, actorName }) => {
      status.decided({ question, choice, reason, actor, actorName });
      return `decided: ${choice}`;
    },
    {
      validator: (args) => {
        if (!decisionArgsSchema.safeParse(args).success)
          throw refuse('Cannot decide: expected {question, choice, reason, actor}');
        mustBeWithinLimits(args);
        mustBeOpen();
        const { question } = status;
        if (question === undefined || question.id !== args.question) {
          throw refuse(
            `Cannot decide "${args.question}": ${question ? `the open question is "${question.id}"` : `${earlierAnswerText(status, args.question)}no question is open`}`,
          );
        }
        if (!question.choices.includes(args.choice)) {
          throw refuse(`Cannot decide "${args.choice}": expected ${question.choices.join(', ')}`);
        }
      },
    },
  );
}
