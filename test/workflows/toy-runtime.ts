import assert from 'node:assert/strict';
import { Context } from '@temporalio/activity';
import {
  ApplicationFailure,
  WorkflowFailedError,
  WorkflowUpdateFailedError,
  type ConnectionPlugin,
  type WorkflowHandle,
} from '@temporalio/client';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { modulePath } from '../../bin/installation.ts';
import { GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import { DAY } from '../../domain/durations.ts';
import type { Explanation, OperationProgress, StepView } from '../../domain/explain.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { kinds } from '../../domain/resources/index.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { QUERY_GUARD_INTERCEPTOR_PATH } from '../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { toyBundle } from './toy-bundle.ts';
import { ToyCloud } from './toy-cloud.ts';
import type { ToyInput } from './toys-row.ts';
import { untilValue } from '../waiting.ts';
import { QUIET_CAUSE_WATCH } from './quiet-cause-watch.ts';
import { silenceSdkLogs } from './sdk-logs.ts';
import { unlessStalled } from './stalls.ts';
import { startEphemeralServer, startTemporal } from '../temporal-server.ts';

const KEYWORD = 2;

/** Every workflow bundle that runs on the time-skipping server needs this. */
export const DEADLINE_INTERCEPTOR = 'test/workflows/deadline-interceptor.ts';

type Activities = Readonly<Record<string, (input: never) => Promise<unknown>>>;

/** A toy operation under test. */
export interface Run {
  readonly handle: WorkflowHandle;
  readonly cloud: ToyCloud;
  readonly workflowId: string;
}

/** The failure that an operation ended with. */
export async function failureOf({ handle }: Run): Promise<ApplicationFailure> {
  const error = await handle.result().then(
    (result) => assert.fail(`expected a failure, got ${JSON.stringify(result)}`),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof WorkflowFailedError, String(error));
  assert.ok(error.cause instanceof ApplicationFailure, String(error.cause));
  return error.cause;
}

/** The duration of a finished operation according to its record, in server time. */
export function tookMs({ cloud }: Run): number {
  const { startedAt, endedAt } = cloud.records[0]?.content ?? {};
  return Date.parse(String(endedAt)) - Date.parse(String(startedAt));
}

/** Asserts that a control is refused, and returns the message. */
export async function refusal(update: Promise<unknown>): Promise<string> {
  const error = await update.then(
    (answer) => assert.fail(`expected a refusal, got ${JSON.stringify(answer)}`),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof WorkflowUpdateFailedError, String(error));
  assert.equal((error.cause as ApplicationFailure).type, 'Declined');
  return error.cause?.message ?? '';
}

export const explain = ({ handle }: Pick<Run, 'handle'>): Promise<Explanation> =>
  handle.query<Explanation>('explain');
export const progress = ({ handle }: Run): Promise<OperationProgress> =>
  handle.query<OperationProgress>('progress');

export const control = ({ handle }: Pick<Run, 'handle'>, name: string, args: object = {}): Promise<string> =>
  handle.executeUpdate<string, [object]>(name, { args: [{ actor: 'bob', reason: 'because', ...args }] });

/** The steps whose creation was scheduled, including those cancelled before a worker started them. */
export async function scheduledSteps({ handle }: Run): Promise<string[]> {
  const { events } = await handle.fetchHistory();
  return (events ?? []).flatMap(({ activityTaskScheduledEventAttributes: scheduled }) => {
    if (scheduled?.activityType?.name?.endsWith('.create') !== true) return [];
    const { data } = scheduled.input?.payloads?.[0] ?? {};
    const { owner } = JSON.parse(Buffer.from(data ?? []).toString()) as { owner: { step: string } };
    return [owner.step];
  });
}

export const waitForExplanation = (
  run: Pick<Run, 'handle'>,
  wanted: (explanation: Explanation) => boolean,
): Promise<Explanation> => untilValue(() => explain(run), wanted);

export const untilStep = (run: Run, step: string, state: StepView['state']): Promise<OperationProgress> =>
  untilValue(
    () => progress(run),
    ({ steps }) => steps.some((view) => view.step === step && view.state === state),
  );

export const waitForQuestion = async (
  run: Pick<Run, 'handle'>,
): Promise<NonNullable<Explanation['question']>> => {
  const { question } = await waitForExplanation(run, (explanation) => explanation.question !== undefined);
  assert.ok(question);
  return question;
};

/** A Temporal server and a worker that runs toy operations against toy clouds. Use one per test file. */
export class ToyRuntime {
  readonly env: TestWorkflowEnvironment;
  readonly #clouds = new Map<string, ToyCloud>();
  #stopWorker: () => Promise<void> = () => Promise.resolve();
  #stopKeeper: () => Promise<void> = () => Promise.resolve();
  #runs = 0;

  constructor(env: TestWorkflowEnvironment) {
    this.env = env;
  }

  /** Uses the time-skipping server, which skips time while a result is awaited. */
  static async open(entry?: string): Promise<ToyRuntime> {
    const toys = new ToyRuntime(await skippingServer());
    // The server skips no time while an activity waits for a worker.
    await toys.startKeeper(QUIET_CAUSE_WATCH);
    return toys.#ready([], entry);
  }

  /**
   * Uses the real server, for cases that the time-skipping one gets wrong: an update that cancels several
   * activities, a worker that stops, and list queries.
   *
   * @param longAt number of events after which the server suggests continue-as-new
   */
  static async openReal(
    interceptors: readonly string[] = [],
    entry?: string,
    longAt = 4_096,
    uiPort?: number,
  ): Promise<ToyRuntime> {
    const limit = ['--dynamic-config-value', `limit.historyCount.suggestContinueAsNew=${longAt}`];
    return new ToyRuntime(await realServer(limit, uiPort)).#ready(interceptors, entry);
  }

  async #ready(interceptors: readonly string[] = [], entry?: string): Promise<this> {
    await this.startWorker(entry, interceptors);
    return this;
  }

  async close(): Promise<void> {
    await Promise.all([this.#stopWorker(), this.#stopKeeper()]);
    await this.env.teardown();
  }

  /** Workflows and activities share one queue here, so that one worker hosts both. */
  async startWorker(
    entry?: string,
    interceptors: readonly string[] = [],
    others: Activities = {},
  ): Promise<void> {
    const worker = await Worker.create({
      connection: this.env.nativeConnection,
      taskQueue: TASK_QUEUES.aws,
      workflowBundle: await toyBundle(entry, [
        QUERY_GUARD_INTERCEPTOR_PATH,
        ...interceptors,
        ...(this.env.supportsTimeSkipping ? [modulePath(DEADLINE_INTERCEPTOR)] : []),
      ]),
      activities: { ...workflowWorkerActivities().activities, ...this.#activities(), ...others },
      maxHeartbeatThrottleInterval: '50 milliseconds',
    });
    const running = worker.run();
    this.#stopWorker = async () => {
      if (worker.getState() === 'RUNNING') worker.shutdown();
      await running;
    };
  }

  stopWorker(): Promise<void> {
    return this.#stopWorker();
  }

  /** Starts the Temporal worker of a zone's border. `stop` simulates the border's death. */
  startBorder(zone: string): Promise<{ stop(): Promise<void> }> {
    return this.#serve(zoneQueue(zone), this.#activities());
  }

  /** Starts or replaces the Temporal worker of the `keeper` queue. */
  async startKeeper(activities: Activities): Promise<void> {
    await this.#stopKeeper();
    this.#stopKeeper = (await this.#serve(TASK_QUEUES.keeper, activities)).stop;
  }

  async #serve(taskQueue: string, activities: Activities): Promise<{ stop: () => Promise<void> }> {
    const worker = await Worker.create({ connection: this.env.nativeConnection, taskQueue, activities });
    const running = worker.run();
    const stop = async () => {
      if (worker.getState() === 'RUNNING') worker.shutdown();
      await running;
    };
    return { stop };
  }

  /** Starts a toy operation. `prepare` configures its cloud first. */
  async start(
    type: string,
    input: Partial<ToyInput> = {},
    prepare?: (cloud: ToyCloud) => void,
    id?: string,
  ): Promise<Run> {
    return this.startRaw(type, { actor: 'alice', environment: 'test', ...input }, prepare, id);
  }

  async startRaw(
    type: string,
    input: unknown,
    prepare?: (cloud: ToyCloud) => void,
    workflowId = `${type}-${++this.#runs}`,
  ): Promise<Run> {
    const cloud = this.cloudFor(workflowId, prepare);
    const options = { taskQueue: TASK_QUEUES.aws, workflowId, args: [input] };
    const handle = await this.env.client.workflow.start(type, options);
    const result = handle.result.bind(handle);
    if (this.env.supportsTimeSkipping) handle.result = () => unlessStalled(handle, result());
    setImmediate(() => cloud.open()); // lets the test register holds first
    return { handle, cloud, workflowId };
  }

  /** Creates the cloud for an operation that is started elsewhere. */
  cloudFor(workflowId: string, prepare?: (cloud: ToyCloud) => void): ToyCloud {
    const cloud = new ToyCloud(() => this.env.currentTimeMs());
    if (!this.env.supportsTimeSkipping) cloud.sweepAgainMs = 20;
    prepare?.(cloud);
    this.#clouds.set(workflowId, cloud);
    return cloud;
  }

  #activities(): Activities {
    const verbs = kinds.flatMap((kind) => [`${kind}.create`, `${kind}.delete`, `${kind}.ready`]);
    const names = [...verbs, 'sweep', 'record.write', 'toy.look', 'toy.settled'];
    names.push('page.write', 'page.read');
    return Object.fromEntries(names.map((name) => [name, (input: unknown) => this.#perform(name, input)]));
  }

  #perform(activity: string, input: unknown): Promise<unknown> {
    const { workflowExecution } = Context.current().info;
    const cloud = this.#clouds.get(workflowExecution?.workflowId ?? '');
    if (!cloud) throw ApplicationFailure.nonRetryable('This operation has no toy cloud');
    return cloud.perform(activity, input);
  }
}

/** Without this, a call that is pending when the server closes would throw an uncatchable error. */
const closable: ConnectionPlugin = {
  name: 'calls end with their connection',
  configureConnection: (options) => ({ ...options, interceptors: GRPC_INTERCEPTORS }),
};

/** The time-skipping server closes connections that send keepalive pings, which hangs tests longer than 90 s. */
const withoutPings: ConnectionPlugin = {
  name: 'without pings',
  configureConnection: ({ channelArgs, ...options }) => ({
    ...options,
    channelArgs: { ...channelArgs, 'grpc.keepalive_time_ms': DAY },
  }),
};

/** Starts a time-skipping server with zonewright's search attributes. */
export async function skippingServer(): Promise<TestWorkflowEnvironment> {
  silenceSdkLogs();
  const env = await startEphemeralServer(await obtainToolByName('temporal-test-server'), (server) =>
    TestWorkflowEnvironment.createTimeSkipping({ server, plugins: [withoutPings, closable] }),
  );
  const searchAttributes = Object.fromEntries(
    Object.values(SEARCH_ATTRIBUTES).map((name) => [name, KEYWORD]),
  );
  await env.connection.operatorService.addSearchAttributes({ namespace: 'default', searchAttributes });
  return env;
}

/**
 * Starts a real Temporal server with zonewright's search attributes.
 *
 * @param database SQLite file for its state; default: in memory
 */
export async function realServer(
  options: readonly string[] = [],
  uiPort?: number,
  database?: string,
): Promise<TestWorkflowEnvironment> {
  silenceSdkLogs();
  const attributes = Object.values(SEARCH_ATTRIBUTES).map((name) => `--search-attribute=${name}=Keyword`);
  const ui = uiPort === undefined ? {} : { ui: true, uiPort };
  const kept = database === undefined ? [] : ['--db-filename', database];
  return startTemporal({ ...ui, extraArgs: [...attributes, ...kept, ...options] }, [closable]);
}
