import { ApplicationFailure, setHandler } from '@temporalio/workflow';
import { controlArgs, decideArgs, pausedBy } from '../../domain/explain.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { personName, reasonSuffix } from '../../domain/text/people.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import type { Account } from './status.ts';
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

/** For validators, which do not run during a replay. */
function mustBeWithinLimits(args: ControlArgs): void {
  const issue = inputLimitIssue(args);
  if (issue !== undefined) throw refuse(`Cannot take this ${issue.path}: expected ${issue.expected}`);
}

/** Who has answered a question already, for one who comes late. */
function answered({ decisions }: Account, question: string): string {
  const decision = decisions.findLast((one) => one.question === question);
  return decision === undefined ? '' : `${personName(decision)} has decided "${decision.choice}" already, `;
}

/** Headline of an operation that was aborted. */
export const ABORTED = 'aborted: undoing what was done';

/** For who has started it, and may be another: ` (bob: superseded by …)`; nothing where no reason was given. */
export function whyAborted({ decisions }: Account): string {
  const decision = decisions.findLast(({ question }) => question === 'abort');
  return decision?.reason ? ` (${personName(decision)}${reasonSuffix(decision.reason)})` : '';
}

/** Answers `explain` and `progress`, and takes pause, resume, abort and decide. What makes no sense now is refused. */
export function installControls(account: Account, abort: () => void): void {
  let aborting = false;
  const ended = () => hasEnded(account.phase);
  const mustBeOpen = () => {
    if (ended()) throw refuse(`Cannot change an operation that has ended (${account.phase})`);
  };
  const mustBeControl = (args: ControlArgs) => {
    if (!controlArgs.safeParse(args).success) throw refuse('Cannot take this: expected {actor, reason}');
    mustBeWithinLimits(args);
    mustBeOpen();
    if (account.phase === 'undoing') throw refuse('Cannot change an operation while it undoes what it did');
  };
  setHandler(explainQuery, () => account.explain());
  setHandler(progressQuery, () => account.progress());
  setHandler(
    pauseUpdate,
    ({ actor, actorName, reason = '' }) => {
      account.pause({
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
        if (account.paused) throw refuse(`Cannot pause: paused already by ${pausedBy(account.paused)}`);
      },
    },
  );
  setHandler(
    resumeUpdate,
    () => {
      account.resume();
      return 'resumed';
    },
    {
      validator: (args) => {
        mustBeControl(args);
        if (!account.paused) throw refuse('Cannot resume: it is not paused');
      },
    },
  );
  setHandler(
    abortUpdate,
    ({ actor, actorName, reason = '' }) => {
      aborting = true;
      account.decided({ question: 'abort', choice: 'abort', actor, actorName, reason });
      account.undoing(ABORTED);
      abort();
      return 'aborting: what was done is being undone';
    },
    {
      validator: (args) => {
        if (aborting && !ended()) throw refuse('Cannot abort: it is being aborted already');
        mustBeControl(args);
        if (account.noReturn !== undefined) throw refuse(`Cannot abort: ${account.noReturn}`);
      },
    },
  );
  setHandler(
    decideUpdate,
    ({ question, choice, reason = '', actor, actorName }) => {
      account.decided({ question, choice, reason, actor, actorName });
      return `decided: ${choice}`;
    },
    {
      validator: (args) => {
        if (!decideArgs.safeParse(args).success)
          throw refuse('Cannot decide: expected {question, choice, reason, actor}');
        mustBeWithinLimits(args);
        mustBeOpen();
        const { question } = account;
        if (question === undefined || question.id !== args.question) {
          throw refuse(
            `Cannot decide "${args.question}": ${question ? `the open question is "${question.id}"` : `${answered(account, args.question)}no question is open`}`,
          );
        }
        if (!question.choices.includes(args.choice)) {
          throw refuse(`Cannot decide "${args.choice}": expected ${question.choices.join(', ')}`);
        }
      },
    },
  );
}
