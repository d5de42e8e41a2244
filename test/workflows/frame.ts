import assert from 'node:assert/strict';
import { existsSync, rmSync } from 'node:fs';
import { Context } from '@temporalio/activity';
import {
  ApplicationFailure,
  WorkflowFailedError,
  WorkflowUpdateFailedError,
  type ConnectionPlugin,
  type WorkflowHandle,
} from '@temporalio/client';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { DefaultLogger, makeTelemetryFilterString, Runtime, Worker } from '@temporalio/worker';
import { GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import { DAY } from '../../domain/durations.ts';
import type { Explanation, Progress, StepView } from '../../domain/explain.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { QUEUES, zoneQueue } from '../../domain/queues.ts';
import { kinds } from '../../domain/resources/index.ts';
import { obtain } from '../../toolchain/index.ts';
import { QUERY_GUARD } from '../../workers/bundle.ts';
import { toyBundle } from './toy-bundle.ts';
import { ToyCloud } from './toy-cloud.ts';
import type { ToyInput } from './toys-row.ts';

const KEYWORD = 2;
const PATIENCE_MS = 60_000;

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

/** How long an operation that has ended took by its record, in the server's skipped time. */
export function tookMs({ cloud }: Run): number {
  const { startedAt, endedAt } = cloud.records[0]?.content ?? {};
  return Date.parse(String(endedAt)) - Date.parse(String(startedAt));
}

/** What a refused control answers. */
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
export const progress = ({ handle }: Run): Promise<Progress> => handle.query<Progress>('progress');

export const control = ({ handle }: Pick<Run, 'handle'>, name: string, args: object = {}): Promise<string> =>
  handle.executeUpdate<string, [object]>(name, { args: [{ actor: 'bob', reason: 'because', ...args }] });

/** Steps that an operation asked to be made, also those that it took back before a worker began them. */
export async function askedFor({ handle }: Run): Promise<string[]> {
  const { events } = await handle.fetchHistory();
  return (events ?? []).flatMap(({ activityTaskScheduledEventAttributes: scheduled }) => {
    if (scheduled?.activityType?.name?.endsWith('.create') !== true) return [];
    const { data } = scheduled.input?.payloads?.[0] ?? {};
    const { owner } = JSON.parse(Buffer.from(data ?? []).toString()) as { owner: { step: string } };
    return [owner.step];
  });
}

/** Looks again and again until it is as wanted. */
export async function eventually<T>(
  look: () => T | Promise<T>,
  wanted: (seen: T) => boolean,
  patienceMs = PATIENCE_MS,
): Promise<T> {
  const deadline = Date.now() + patienceMs;
  for (;;) {
    const seen = await look();
    if (wanted(seen)) return seen;
    if (Date.now() > deadline) assert.fail(`never as wanted, last: ${JSON.stringify(seen)}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

export const explained = (
  run: Pick<Run, 'handle'>,
  wanted: (explanation: Explanation) => boolean,
): Promise<Explanation> => eventually(() => explain(run), wanted);

export const untilStep = (run: Run, step: string, state: StepView['state']): Promise<Progress> =>
  eventually(
    () => progress(run),
    ({ steps }) => steps.some((view) => view.step === step && view.state === state),
  );

export const asked = async (run: Pick<Run, 'handle'>): Promise<NonNullable<Explanation['question']>> => {
  const { question } = await explained(run, (explanation) => explanation.question !== undefined);
  assert.ok(question);
  return question;
};

/** A server in skipped time and a worker with toy operations and toy clouds; one for each test file. */
export class Frame {
  readonly env: TestWorkflowEnvironment;
  readonly #clouds = new Map<string, ToyCloud>();
  #stopWorker: () => Promise<void> = () => Promise.resolve();
  #runs = 0;

  constructor(env: TestWorkflowEnvironment) {
    this.env = env;
  }

  /** Time is skipped while a result is awaited. */
  static async open(): Promise<Frame> {
    return new Frame(await skippingServer()).#ready();
  }

  /**
   * The real server, for what the one in skipped time gets wrong: an update that cancels several activities, a
   * worker that goes away, lists.
   *
   * @param longAt events after which the server suggests a new run
   */
  static async openReal(
    interceptors: readonly string[] = [],
    entry?: string,
    longAt = 4_096,
    uiPort?: number,
  ): Promise<Frame> {
    const limit = ['--dynamic-config-value', `limit.historyCount.suggestContinueAsNew=${longAt}`];
    return new Frame(await realServer(limit, uiPort)).#ready(interceptors, entry);
  }

  async #ready(interceptors: readonly string[] = [], entry?: string): Promise<this> {
    await this.startWorker(entry, interceptors);
    return this;
  }

  async close(): Promise<void> {
    await this.#stopWorker();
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
      taskQueue: QUEUES.aws,
      workflowBundle: await toyBundle(entry, [QUERY_GUARD, ...interceptors]),
      activities: { ...this.#activities(), ...others },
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

  /** The worker on a zone's border; `stop` is the death of it. */
  async startBorder(zone: string): Promise<{ stop(): Promise<void> }> {
    const worker = await Worker.create({
      connection: this.env.nativeConnection,
      taskQueue: zoneQueue(zone),
      activities: this.#activities(),
    });
    const running = worker.run();
    const stop = async () => {
      if (worker.getState() === 'RUNNING') worker.shutdown();
      await running;
    };
    return { stop };
  }

  /** Starts a toy operation; `prepare` gives orders to its cloud beforehand. */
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
    const options = { taskQueue: QUEUES.aws, workflowId, args: [input] };
    const handle = await this.env.client.workflow.start(type, options);
    setImmediate(() => cloud.open()); // after what the test orders in the same breath
    return { handle, cloud, workflowId };
  }

  /** The cloud of an operation that somebody else starts. */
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
    if (!cloud) throw ApplicationFailure.nonRetryable('Nobody started this operation');
    return cloud.perform(activity, input);
  }
}

/** What a test still asked when its server was closed would throw where nobody can catch it. */
const closable: ConnectionPlugin = {
  name: 'calls end with their connection',
  configureConnection: (options) => ({ ...options, interceptors: GRPC_INTERCEPTORS }),
};

/** This server ends connections that are kept alive by pings: tests that take longer than a minute and a half would never end. */
const withoutPings: ConnectionPlugin = {
  name: 'without pings',
  configureConnection: ({ channelArgs, ...options }) => ({
    ...options,
    channelArgs: { ...channelArgs, 'grpc.keepalive_time_ms': DAY },
  }),
};

/** A server in skipped time that knows our search attributes. */
export async function skippingServer(): Promise<TestWorkflowEnvironment> {
  quieten();
  const server = { executable: existing(await obtain('temporal-test-server')) };
  const env = await started(() =>
    TestWorkflowEnvironment.createTimeSkipping({ server, plugins: [withoutPings, closable] }),
  );
  const searchAttributes = Object.fromEntries(
    Object.values(SEARCH_ATTRIBUTES).map((name) => [name, KEYWORD]),
  );
  await env.connection.operatorService.addSearchAttributes({ namespace: 'default', searchAttributes });
  return env;
}

/**
 * The server that people run, for what the one in skipped time gets wrong; it knows our search attributes.
 *
 * @param database file in which it keeps what it knows; in memory without it
 */
export async function realServer(
  options: readonly string[] = [],
  uiPort?: number,
  database?: string,
): Promise<TestWorkflowEnvironment> {
  quieten();
  const executable = existing(await obtain('temporal'));
  const attributes = Object.values(SEARCH_ATTRIBUTES).map((name) => `--search-attribute=${name}=Keyword`);
  const ui = uiPort === undefined ? {} : { ui: true, uiPort };
  const kept = database === undefined ? [] : ['--db-filename', database];
  const server = { executable, ...ui, extraArgs: [...attributes, ...kept, ...options] };
  const isNew = database !== undefined && !existsSync(database);
  return started(() => {
    // One that was ended while it made its database leaves half of it, with which none starts.
    if (isNew) for (const part of ['', '-wal', '-shm']) rmSync(`${database}${part}`, { force: true });
    return TestWorkflowEnvironment.createLocal({ server, plugins: [closable] });
  });
}

/** The SDK gives a server five seconds to start, which is too little on a computer that has other work. */
async function started(start: () => Promise<TestWorkflowEnvironment>): Promise<TestWorkflowEnvironment> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start();
    } catch (error) {
      if (attempt === 10 || !/did not start within/.test(String(error))) throw error;
    }
  }
}

const existing = (path: string) => ({ type: 'existing-path' as const, path });

/** What the SDK logs is not what a test prints. */
export function quieten(): void {
  Runtime.install({
    logger: new DefaultLogger('ERROR', () => undefined),
    telemetryOptions: { logging: { filter: makeTelemetryFilterString({ core: 'ERROR', other: 'ERROR' }) } },
  });
}
