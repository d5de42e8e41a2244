/**
 * The controls of a running operation: pause, resume, abort and decide. Each is one validate-and-apply pair that serves
 * both its update and its signal. A message is parsed, validated, authorized, validated again, and applied.
 */
import {
  ApplicationFailure,
  CancellationScope,
  currentUpdateInfo,
  setDefaultSignalHandler,
  setHandler,
  TemporalFailure,
} from '@temporalio/workflow';
import { formatPausedBy } from '../../domain/explain.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  controlLimitError,
  parseControlMessage,
  type ControlMessage,
  type ControlMessageName,
  type ControlName,
} from '../../domain/operations/control-messages.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import { formatUserIdentity, reasonSuffix } from '../../domain/text/actors.ts';
import { controlSignals, controlUpdates, explainQuery, progressQuery } from './messages.ts';
import type { OperationStatus } from './status.ts';

/** The sender of a control, as the operation records it. Every field is copied into the decision. */
export interface ControlSender {
  readonly actor: string;
  readonly actorName?: string | undefined;
  readonly verified?: true;
}

/**
 * Checks that the sender may apply a control that is otherwise valid. For `decide`, `question` and `choice` are set.
 * It resolves to the sender to record, or rejects with a `TemporalFailure` that says why the control is refused.
 *
 * @param messageId identifies the message within the run
 * @returns `undefined`, synchronously, if there is nothing to check: the control then applies in the same workflow task
 */
export type AuthorizeControl = (
  message: ControlMessage,
  messageId: string,
) => Promise<ControlSender> | undefined;

interface Control {
  /** Throws if the control cannot be applied now. Changes nothing. */
  validate(message: ControlMessage): void;
  /** Returns the response to an update. */
  apply(message: ControlMessage, sender: ControlSender): string;
}

const refuse = (message: string) => ApplicationFailure.nonRetryable(message, 'Declined');

export const UNKNOWN_SIGNAL_REASON = 'There is no signal with this name';

/** The status line that an aborted operation shows during its rollback. */
export const ABORTED_OPERATION_STATUS_LINE = 'aborted: undoing what was done';

/** Who aborted the operation and why, e.g. ` (bob: superseded by …)`. Empty if no reason was given. */
export function abortReasonText({ decisions }: OperationStatus): string {
  const decision = decisions.findLast(({ question }) => question === 'abort');
  return decision?.reason ? ` (${formatUserIdentity(decision)}${reasonSuffix(decision.reason)})` : '';
}

/** Installs the `explain` and `progress` queries, and every control as an update and as a signal. */
export function installOperationHandlers(
  status: OperationStatus,
  abort: () => void,
  authorize: AuthorizeControl = () => undefined,
): void {
  const controls = createControls(status, abort);
  let signals = 0;

  /** Parses a payload. An answer that names no question is bound to the one that is open now, and never kept for later. */
  const read = (name: ControlMessageName, payload: unknown): ControlMessage => {
    const message = parseControlMessage(name, payload);
    if ('error' in message) throw refuse(message.error);
    const { question, idRequiredUntil } = status;
    if (message.control !== 'decide' || message.question !== undefined || !question) return message;
    if (idRequiredUntil === undefined) return { ...message, question: question.id };
    throw refuse(
      `Cannot decide "${message.choice}": it might be meant for an earlier question; to answer the open one, send its id, "${question.id}"`,
    );
  };
  const validate = (message: ControlMessage): void => {
    const tooLong = controlLimitError(message);
    if (tooLong !== undefined) throw refuse(tooLong);
    controls[message.control].validate(message);
  };
  const authorizeAndApply = (message: ControlMessage, messageId: string): string | Promise<string> => {
    const control = controls[message.control];
    const authorized = authorize(message, messageId);
    if (authorized === undefined)
      return control.apply(message, { actor: message.actor, actorName: message.actorName });
    return authorized.then((sender) => {
      // The operation went on during the check: the question might be closed, or the operation have ended.
      control.validate(message);
      return control.apply(message, sender);
    });
  };

  setHandler(explainQuery, () => status.explain());
  setHandler(progressQuery, () => status.progress());
  for (const update of controlUpdates) {
    const { name } = update;
    setHandler(
      update,
      (payload) => authorizeAndApply(read(name, payload), `update-${currentUpdateInfo()?.id}`),
      { validator: (payload) => validate(read(name, payload)) },
    );
  }
  for (const signal of controlSignals) {
    const { name } = signal;
    setHandler(signal, async (payload) => {
      try {
        const message = read(name, payload);
        validate(message);
        await CancellationScope.nonCancellable(async () => authorizeAndApply(message, `signal-${++signals}`));
      } catch (error) {
        // A failure that left a signal handler would fail the whole workflow.
        if (!(error instanceof TemporalFailure)) throw error;
        status.refuseSignal(name, reasonOf(error));
      }
    });
  }
  setDefaultSignalHandler((name) => status.refuseSignal(name, UNKNOWN_SIGNAL_REASON));
}

function createControls(status: OperationStatus, abort: () => void): Record<ControlName, Control> {
  let aborting = false;
  const mustNotHaveEnded = () => {
    if (hasEnded(status.phase)) throw refuse(`Cannot change an operation that has ended (${status.phase})`);
  };
  const mustBeRunning = () => {
    mustNotHaveEnded();
    if (status.phase === 'undoing') throw refuse('Cannot change an operation while it is rolling back');
  };
  return {
    pause: {
      validate() {
        mustBeRunning();
        if (status.paused) throw refuse(`Cannot pause: paused already by ${formatPausedBy(status.paused)}`);
      },
      apply({ reason }, { actor, actorName }) {
        status.pause({
          by: actor,
          ...(actorName === undefined ? {} : { byName: actorName }),
          reason,
          since: new Date().toISOString(),
        });
        const { whyPauseWaits } = status;
        return whyPauseWaits === undefined
          ? 'paused before its next step'
          : `${whyPauseWaits}; the operation pauses at its next safe state`;
      },
    },
    resume: {
      validate() {
        mustBeRunning();
        if (!status.paused) throw refuse('Cannot resume: the operation is not paused');
      },
      apply() {
        status.resume();
        return 'resumed';
      },
    },
    abort: {
      validate() {
        mustNotHaveEnded();
        if (aborting) throw refuse('Cannot abort: the operation is already being aborted');
        mustBeRunning();
      },
      apply({ reason }, sender) {
        aborting = true;
        status.decided({ question: 'abort', choice: 'abort', reason, ...sender });
        const { noReturn } = status;
        if (noReturn === undefined) status.undoing(ABORTED_OPERATION_STATUS_LINE);
        abort();
        return noReturn === undefined
          ? 'aborting: what was done is being undone'
          : `${noReturn}, which cannot be undone; the operation runs on to its next safe state and ends there`;
      },
    },
    decide: {
      validate({ question: id, choice = '' }) {
        mustNotHaveEnded();
        const { question } = status;
        if (id === undefined) throw refuse(`Cannot decide "${choice}": no question is open`);
        if (question === undefined)
          throw refuse(`Cannot decide "${id}": ${earlierAnswerText(status, id)}no question is open`);
        if (question.id !== id) throw refuse(`Cannot decide "${id}": the open question is "${question.id}"`);
        if (!question.choices.includes(choice))
          throw refuse(`Cannot decide "${choice}": expected ${question.choices.join(', ')}`);
      },
      apply({ question = '', choice = '', reason }, sender) {
        status.decided({ question, choice, reason, ...sender });
        return `decided: ${choice}`;
      },
    },
  };
}

/** Returns text that names who already answered the question and how, or an empty string if it was not answered. */
function earlierAnswerText({ decisions }: OperationStatus, question: string): string {
  const decision = decisions.findLast((one) => one.question === question);
  return decision === undefined
    ? ''
    : `${formatUserIdentity(decision)} has already decided "${decision.choice}", `;
}
