/**
 * Follows, explains and controls one operation. The CLI, the Slack bot and the package's `Operation` all use this class.
 * It is not exported from the package, so it may change between releases.
 */
import { ClientError } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import type { Explanation } from '../../domain/explain.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import { formatUserIdentity } from '../../domain/text/actors.ts';
import { formatTime } from '../../domain/text/time.ts';
import { controlOperation, type ControlRequest, type OperationControl } from '../runs/controls.ts';
import { describeWorkflow, UnknownOperation } from '../../planning/runs/describe.ts';
import { explainOperation, type OperationStatusWithSource } from '../runs/explain.ts';
import type { FollowOutcome } from '../terminal/conclude.ts';
import { followRun, type FollowRunOptions, type OperationRun } from './follow.ts';

/** Who sends a control, and why. */
export interface ControlSender extends Omit<ControlRequest, 'question' | 'choice'> {
  /** Idempotency key: a repeated request gets the same reply and takes effect once. */
  readonly requestId?: string | undefined;
}

export interface AnswerRequest extends ControlSender {
  /** The id of the question to answer (default: the open question). */
  readonly question?: string | undefined;
}

export interface AnswerReply {
  /** The id of the question that was answered. */
  readonly question: string;
  readonly reply: string;
}

export interface FollowHandleOptions extends FollowRunOptions {
  /** Called once, before the first poll. */
  readonly onRun?: (run: OperationRun) => void;
}

export class OperationHandle<R = unknown> {
  readonly session: TemporalSession;
  /** A workflow id, which selects its latest operation, or an operation id with a run suffix. */
  readonly id: string;

  constructor(session: TemporalSession, id: string) {
    this.session = session;
    this.id = id;
  }

  /** @throws {UnknownOperation} */
  async run(): Promise<OperationRun> {
    const found = await describeWorkflow(this.session.client, this.id);
    return {
      workflowId: found.workflowId,
      runId: found.runId,
      operation: operationIdOfRun(found),
      type: found.type,
      isOpen: found.status.name === 'RUNNING',
    };
  }

  /** Waits until the operation ends or the signal aborts. */
  async follow({ onRun, ...options }: FollowHandleOptions = {}): Promise<FollowOutcome<R>> {
    const run = await this.run();
    onRun?.(run);
    return followRun<R>(this.session.client, run, options);
  }

  /** Explains the operation's status. Reads its record in the zone store if Temporal has deleted its history. */
  async explain(): Promise<OperationStatusWithSource> {
    try {
      return await explainOperation(this.session.client, this.id);
    } catch (error) {
      if (!(error instanceof UnknownOperation)) throw error;
      // Loaded only here, because reading a record needs the AWS SDK.
      const { withStoredOperationFallback } = await import('../runs/history.ts');
      const { operationStatusFromRecord } = await import('../runs/records.ts');
      const record = await withStoredOperationFallback<never>(this.session, this.id, Promise.reject(error));
      return { explanation: operationStatusFromRecord(record), from: 'record', unpolled: [] };
    }
  }

  /** @throws {ClientError} if no open question offers `choice` */
  async answer(choice: string, { question: given, ...sender }: AnswerRequest): Promise<AnswerReply> {
    const question =
      given ?? openQuestion((await explainOperation(this.session.client, this.id)).explanation, choice);
    return { question, reply: await this.#send('decide', { ...sender, question, choice }) };
  }

  pause(sender: ControlSender): Promise<string> {
    return this.#send('pause', sender);
  }

  resume(sender: ControlSender): Promise<string> {
    return this.#send('resume', sender);
  }

  abort(sender: ControlSender): Promise<string> {
    return this.#send('abort', sender);
  }

  #send(
    control: OperationControl,
    { requestId, ...request }: ControlSender & ControlRequest,
  ): Promise<string> {
    return controlOperation(this.session.client, this.id, control, request, requestId);
  }
}

/** Returns the id of the operation's open question. @throws {ClientError} if no open question offers `choice` */
function openQuestion({ operation, state, question, decisions }: Explanation, choice: string): string {
  if (question?.choices.includes(choice)) return question.id;
  if (question !== undefined) {
    throw new ClientError(
      'usage',
      `Cannot decide "${choice}" for "${operation}": the operation asks "${question.text}"`,
      {
        expectation: `one of ${question.choices.join(', ')}`,
      },
    );
  }
  const last = decisions.at(-1);
  const ended = hasEnded(state) ? `it has ended (${state})` : 'it has no open question';
  const by =
    last === undefined
      ? ''
      : `; ${formatUserIdentity(last)} decided "${last.choice}" at ${formatTime(last.at)} UTC`;
  throw new ClientError('refused', `Cannot decide "${choice}" for "${operation}": ${ended}${by}`);
}
