import { Client, type WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { GracefulShutdownPeriodExpiredError, Worker } from '@temporalio/worker';
import { lockManagerWorkflowId, type LockRequest } from '../../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  LOCK_MANAGER_WORKFLOW_TYPE,
  type QueuePosition,
} from '../../../domain/lock/messages.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { DEADLINE_INTERCEPTOR, skippingServer } from '../toy-runtime.ts';
import { activityQueues, scriptedActivities } from './scripted-worker.ts';
import { Run, type Operation } from './run.ts';
import { untilValue } from '../../waiting.ts';
import { skipTime } from '../stalls.ts';

/** On a busy machine, worker shutdown can hang after all tests have finished. */
const SHUTDOWN_MS = 30_000;

/** A time-skipping Temporal server with workers for the real workflows. Each operation gets its own fake cloud. */
export class Server {
  readonly #env: TestWorkflowEnvironment;
  /** A plain client. The environment's own client would skip time while awaiting a result, past open questions. */
  readonly client: Client;
  readonly #runs = new Map<string, Run>();
  /** By the run id of the child workflow. */
  readonly #runsOfChildren = new Map<string, Run>();
  readonly #activities = { started: 0, running: 0 };
  #workers: readonly Worker[] = [];
  #ended: Promise<unknown> = Promise.resolve();
  #passing: Promise<void> = Promise.resolve();
  #isOpen = true;
  /** The time skip in progress. */
  #step: Promise<void> = Promise.resolve();

  private constructor(env: TestWorkflowEnvironment) {
    this.#env = env;
    this.client = new Client({ connection: env.connection });
  }

  static async open(...zones: readonly string[]): Promise<Server> {
    const server = new Server(await skippingServer());
    await server.#work(activityQueues(zones));
    return server;
  }

  async #work(queues: readonly string[]): Promise<void> {
    const connection = this.#env.nativeConnection;
    const scripted = scriptedActivities((workflowId, runId) => this.#runOf(workflowId, runId));
    const activities = Object.fromEntries(
      Object.entries(scripted).map(([name, perform]) => [
        name,
        (input) => this.#counted(() => perform(input)),
      ]),
    );
    const common = {
      connection,
      maxHeartbeatThrottleInterval: '50 milliseconds',
      shutdownForceTime: SHUTDOWN_MS,
    } as const;
    const bundle = await workflowBundle([DEADLINE_INTERCEPTOR]);
    this.#workers = await Promise.all([
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.workflows,
        workflowBundle: bundle,
        ...workflowWorkerActivities(),
      }),
      ...queues.map((taskQueue) => Worker.create({ ...common, taskQueue, activities })),
    ]);
    this.#ended = Promise.all(this.#workers.map((worker) => worker.run()));
    this.#passing = this.#passTime().catch((error: unknown) => {
      if (this.#isOpen) throw error;
    });
  }

  #open = (): Run[] => [...this.#runs.values()].filter(({ state }) => state !== 'ended');

  /** Alternates between answering questions and skipping time. */
  async #passTime(): Promise<void> {
    while (this.#isOpen) {
      await Promise.all(this.#open().map((run) => run.answer()));
      // More operations may have started meanwhile.
      const limits = this.#open().map(({ maxSkipMs: patienceMs }) => patienceMs);
      const ms = limits.length === 0 ? 1 : Math.min(...limits);
      this.#step = skipTime(this.#env, ms, () => ({ ...this.#activities }));
      await this.#step;
    }
  }

  #counted(perform: () => Promise<unknown>): Promise<unknown> {
    this.#activities.started += 1;
    this.#activities.running += 1;
    return perform().finally(() => (this.#activities.running -= 1));
  }

  /** The run that a workflow belongs to. A child operation may outlive its parent, and must not touch the world of another run. */
  async #runOf(workflowId: string, runId: string): Promise<Run> {
    const known = this.#runs.get(workflowId) ?? this.#runsOfChildren.get(runId);
    if (known) return known;
    const { parentExecution: parent } = await this.client.workflow.getHandle(workflowId, runId).describe();
    const run = await this.#runOf(parent.workflowId, parent.runId);
    this.#runsOfChildren.set(runId, run);
    return run;
  }

  async start(operation: Operation): Promise<Run> {
    const handleOf = (id: string, runId?: string) => this.client.workflow.getHandle(id, runId);
    const run = new Run(this.#runs.size + 1, handleOf, operation);
    this.#runs.set(run.handle.workflowId, run);
    await this.#step; // this skip may be longer than the new operation's question deadline
    await this.client.workflow.start(operation.type, run.startOptions);
    run.state = 'open';
    return run;
  }

  /** Sends requests to the real lock manager of a locked zone, and waits until the last one is queued. */
  async ask(zone: string, requests: readonly LockRequest[]): Promise<WorkflowHandle> {
    const options = {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: lockManagerWorkflowId(zone),
      args: [{ zone }],
    };
    const keeper = await this.client.workflow.start(LOCK_MANAGER_WORKFLOW_TYPE, options);
    for (const request of requests) await keeper.signal(LOCK_MANAGER_MESSAGES.ask, request);
    const standing = () =>
      keeper.query<QueuePosition, [string]>(LOCK_MANAGER_MESSAGES.standing, requests.at(-1)?.operation ?? '');
    await untilValue(standing, ({ by }) => by !== undefined, 120);
    return keeper;
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    for (const worker of this.#workers) worker.shutdown();
    await this.#ended.catch((error: unknown) => {
      if (!(error instanceof GracefulShutdownPeriodExpiredError)) throw error;
    });
    await this.#env.teardown();
    await this.#passing;
  }
}
