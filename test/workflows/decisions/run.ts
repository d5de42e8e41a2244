import { WorkflowFailedError, type ApplicationFailure, type WorkflowHandle } from '@temporalio/client';
import protos from '@temporalio/proto';
import { pendingActivitiesOf } from '../../../connections/pending-work.ts';
import type { Explanation, OperationQuestion } from '../../../domain/explain.ts';
import { operations, type OperationType } from '../../../domain/operations.ts';
import { RESTORED_SIGNAL } from '../../../domain/operations/restore-marker.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { mayCallOnBorder } from './previous-border.ts';
import { Cloud, type Fault, type Script } from './cloud.ts';
import { questionName, REPLACING_TYPES, RETRY_QUESTION_MS } from './questions.ts';
import type { World } from './world.ts';
import { untilValue } from '../../waiting.ts';
import { unlessStalled } from '../stalls.ts';
import { hasEnded } from '../../../domain/operations/states.ts';

const DAY_MS = 24 * 3_600_000;
/** The shortest deadline of other questions than those that default to a retry, which is that of a roll. */
const SHORTEST_QUESTION_MS = 15 * 60_000;

/** Leaves a question unanswered, so that its default applies at the deadline. */
export const NO_ANSWER = 'nobody answers';
export const IF_OFFERED_RETRY = 'retry, if offered';
/** The user's choice for each question. */
export type Choices = Readonly<Record<string, string>>;

export interface Operation {
  readonly type: OperationType;
  readonly input: object;
  readonly world: World;
  readonly answers?: Script | undefined;
  readonly choices?: Choices;
  readonly faults?: readonly Fault[] | undefined;
  readonly mayBeRevived?: true | undefined;
  /** Aborts, cancels or pauses the operation during a call. A paused operation is resumed once it has stopped. */
  readonly interrupted?: { readonly during: string; readonly by: Interrupter } | undefined;
}

export type Interrupter = 'abort' | 'cancel' | 'pause' | 'restore';

/** One running operation under test. */
export class Run {
  readonly cloud: Cloud;
  /** Returns the handle of any workflow, such as a child operation. */
  readonly handleOf: (workflowId: string, runId?: string) => WorkflowHandle;
  readonly startOptions;
  readonly handle: WorkflowHandle;
  readonly mayBeRevived: true | undefined;
  state: 'not begun' | 'open' | 'ended' = 'not begun';
  /** The choices that have been sent, by question. */
  readonly answered = new Map<string, string>();
  /** The world as it was when a pause had stopped the operation. */
  worldWhilePaused: World | undefined;
  callsBeforePause: readonly string[] = [];
  #isPaused = false;
  readonly #type: OperationType;
  readonly #shortestQuestionMs: number;
  /** The choices that have not been sent yet. */
  readonly #choices: Map<string, string>;
  readonly #testFailure = Promise.withResolvers<never>();

  constructor(
    serial: number,
    handleOf: Run['handleOf'],
    { type, input, world, answers = {}, choices = {}, faults = [], interrupted, mayBeRevived }: Operation,
  ) {
    const workflowId = `${type}-${serial}-${Date.now()}`;
    const args = [{ actor: 'alice', environment: 'prod.example.com', ...input }];
    this.startOptions = { taskQueue: TASK_QUEUES.workflows, workflowId, args };
    this.handle = handleOf(workflowId);
    this.#type = type;
    this.#shortestQuestionMs = REPLACING_TYPES.includes(type) ? RETRY_QUESTION_MS : SHORTEST_QUESTION_MS;
    this.mayBeRevived = mayBeRevived;
    this.handleOf = handleOf;
    const interruption = interrupted && { during: interrupted.during, by: this.#stopper(interrupted.by) };
    this.cloud = new Cloud(world, answers, interruption);
    this.cloud.faults = faults;
    this.#choices = new Map(Object.entries(choices).filter(([, choice]) => choice !== NO_ANSWER));
  }

  /**
   * Interrupts the operation once all of its pending activities are blocked. The time-skipping server
   * rejects an activity result that races with a cancellation request.
   */
  readonly #stopper = (by: Interrupter) => async (held: () => number, workflowId: string) => {
    const running = this.handleOf(workflowId);
    await untilValue(
      () => running.describe(),
      (description) => pendingActivitiesOf(description).length === held(),
    );
    const explainOf = (handle: WorkflowHandle) => () => handle.query<Explanation>('explain');
    const explain = explainOf(this.handle);
    const { noReturn, state: now } = await explain();
    // It has succeeded, and is deleting its temporary resources.
    if (now === 'undoing') return [];
    if (by === 'restore') return this.handle.signal(RESTORED_SIGNAL).then(() => []);
    if (by === 'cancel') await this.handle.cancel();
    else await this.control(by);
    this.#isPaused = by === 'pause';
    if (noReturn !== undefined || by === 'pause') return [];
    // With nothing to undo, the operation goes straight to writing its record.
    const isStopping = ({ state }: Explanation) => state === 'undoing' || hasEnded(state);
    await untilValue(explain, isStopping);
    const child = await explainOf(running)();
    if (
      child.noReturn !== undefined ||
      (child.type === 'DestroyZone' && running.workflowId !== this.handle.workflowId)
    )
      return [];
    await untilValue(explainOf(running), isStopping);
    return pendingActivitiesOf(await running.describe())
      .filter(isCancelled)
      .map(({ activityId }) => activityId ?? '');
  };

  /** An operation that runs under a border of the previous release may call only the activities that such a border has. */
  checkBorderActivity({ activityType, taskQueue, workflowType }): void {
    // A child workflow that is no operation is a part of this one.
    const type = workflowType in operations ? workflowType : this.#type;
    if (!taskQueue.startsWith(zoneQueue('')) || mayCallOnBorder(type, activityType)) return;
    const error = new Error(`${type} calls "${activityType}", which a border of the previous release lacks`);
    // No test waits for this operation after its end, so a child that outlives it fails the whole file.
    if (this.state === 'ended') void Promise.reject(error);
    else this.#testFailure.reject(error);
  }

  /** How much time may be skipped without missing the deadline of a question that is to be answered. */
  get maxSkipMs(): number {
    return this.state !== 'ended' && this.#choices.size > 0 ? this.#shortestQuestionMs / 2 : DAY_MS;
  }

  /** Answers the open question if there is a choice for it. A refused answer fails the test. */
  async answer(): Promise<void> {
    if (this.state === 'open') await this.#answer().catch(this.#testFailure.reject);
    if (this.state === 'open' && this.#isPaused)
      await this.#resumeIfStopped().catch(this.#testFailure.reject);
  }

  async #resumeIfStopped(): Promise<void> {
    const { length } = this.cloud.calls;
    const isBusy = async () => {
      const { raw, status } = await this.handle.describe();
      return status.name !== 'RUNNING' || raw.pendingActivities?.length || raw.pendingChildren?.length;
    };
    if (await isBusy()) return;
    // A query is answered after the workflow task that is pending.
    const { waits, question, paused } = await this.handle.query<Explanation>('explain');
    if (!paused || question || (waits.length > 0 && (await this.#hasTimer()))) return;
    if ((await isBusy()) || this.cloud.calls.length > length) return;
    this.worldWhilePaused = this.cloud.world.copy();
    this.callsBeforePause = [...this.cloud.calls];
    this.#isPaused = false;
    await this.control('resume');
  }

  /** A wait without a timer or an activity has been paused between two of its checks. */
  async #hasTimer(): Promise<boolean> {
    const events = (await this.handle.fetchHistory()).events ?? [];
    const started = events.filter((event) => event.timerStartedEventAttributes);
    const ended = events.filter(
      (event) => event.timerFiredEventAttributes ?? event.timerCanceledEventAttributes,
    );
    return started.length > ended.length;
  }

  async #answer(): Promise<void> {
    const { memo, status } = await this.handle.describe();
    const { question: { id: question = '', choices = [] } = {} } = (memo?.['explain'] ??
      {}) as Partial<Explanation>;
    const choice = this.#choices.get(questionName(question));
    if (status.name !== 'RUNNING' || choice === undefined) return;
    this.#choices.delete(questionName(question));
    if (choice === IF_OFFERED_RETRY && !choices.includes('retry')) return;
    // The retry of a release asks about its canaries again.
    if (choice === IF_OFFERED_RETRY)
      for (const [id, answer] of this.answered)
        if (id.startsWith('canary-')) this.#choices.set(questionName(id), answer);
    this.answered.set(question, choice === IF_OFFERED_RETRY ? 'retry' : choice);
    await this.control('decide', { question, choice: this.answered.get(question) });
  }

  /** Every explanation that the operation published, read from its history so that none is missed. */
  async explained(): Promise<Explanation[]> {
    const { events } = await this.handle.fetchHistory();
    return (events ?? []).flatMap(({ workflowPropertiesModifiedEventAttributes: change }) => {
      const { data } = change?.upsertedMemo?.fields?.['explain'] ?? {};
      return data ? [JSON.parse(Buffer.from(data).toString()) as Explanation] : [];
    });
  }

  /** Every question that the operation asked. */
  async asked(): Promise<OperationQuestion[]> {
    const questions = (await this.explained()).flatMap(({ question }) => question ?? []);
    return [...new Map(questions.map((question) => [question.id, question])).values()];
  }

  control(name: 'decide' | 'abort' | 'pause' | 'resume', args: object = {}): Promise<string> {
    return this.handle.executeUpdate<string, [object]>(name, {
      args: [{ actor: 'bob', reason: 'because', ...args }],
    });
  }

  /** Waits for a child operation that outlives this one, so that it cannot disturb later cases. */
  async waitForChild(workflowId: string): Promise<void> {
    await this.handleOf(workflowId)
      .result()
      .catch(() => undefined);
  }

  /** Waits for the end. Returns the type and message of the failure, or the type `done` on success. */
  async end(): Promise<{ readonly type: string; readonly message: string; readonly result?: unknown }> {
    try {
      const ending = Promise.race([this.handle.result(), this.#testFailure.promise]);
      const otherProgress = () => this.cloud.calls.length;
      return {
        type: 'done',
        message: '',
        result: await unlessStalled(this.handle, ending, { otherProgress }),
      };
    } catch (error) {
      if (!(error instanceof WorkflowFailedError)) throw error;
      const { type, message } = error.cause as ApplicationFailure;
      return { type: type ?? '', message };
    } finally {
      this.state = 'ended';
    }
  }
}

const isCancelled = ({ state }: protos.temporal.api.workflow.v1.IPendingActivityInfo): boolean =>
  state === protos.temporal.api.enums.v1.PendingActivityState.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED;
