import { Context } from '@temporalio/activity';
import { ApplicationFailure, Client, type WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { GracefulShutdownPeriodExpiredError, Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { lockManagerWorkflowId, type LockRequest } from '../../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  LOCK_MANAGER_WORKFLOW_TYPE,
  type LockReply,
  type ReconcileLockResult,
  type QueuePosition,
} from '../../../domain/lock/messages.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { DEADLINE_INTERCEPTOR, skippingServer } from '../toy-runtime.ts';
import { Cloud } from './cloud.ts';
import { isDeclared } from './declared.ts';
import { Run, type Operation } from './run.ts';
import { untilValue } from '../../waiting.ts';
import { skipTime } from '../stalls.ts';

/** What the lock manager finds: another operation holds the lock. */
const HELD: ReconcileLockResult = {
  fence: { zone: 'any', epoch: 1, number: 1, operation: 'other.01234567' },
  heldBy: { workflowId: 'other', type: 'NodeJoin', since: '2026-01-01T00:00:00.000Z' },
  holders: 1,
  admitted: [],
  gone: [],
};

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
  readonly #inputs = new Map<string, { readonly zone?: string; readonly machine?: string }>();
  readonly #undeclared = new Set<string>();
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
    const { workflows: _hostsNoActivities, ...queues } = TASK_QUEUES;
    await server.#work([...Object.values(queues), ...zones.map(zoneQueue)]);
    return server;
  }

  async #work(queues: readonly string[]): Promise<void> {
    const connection = this.#env.nativeConnection;
    const lockActivities = ['keeper.ask', 'keeper.release', 'keeper.settle', 'keeper.watch', 'keeper.yield'];
    const names = [...Cloud.activities, ...lockActivities];
    const activities = Object.fromEntries(
      names.map((name) => [name, (input: unknown) => this.#counted(() => this.#perform(name, input))]),
    );
    const common = {
      connection,
      maxHeartbeatThrottleInterval: '50 milliseconds',
      shutdownForceTime: SHUTDOWN_MS,
    } as const;
    this.#workers = await Promise.all([
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.workflows,
        workflowBundle: await workflowBundle([DEADLINE_INTERCEPTOR]),
        ...workflowWorkerActivities(),
      }),
      ...queues.map((taskQueue) => Worker.create({ ...common, taskQueue, activities })),
    ]);
    this.#ended = Promise.all(this.#workers.map((worker) => worker.run()));
    this.#passing = this.#passTime().catch((error: unknown) => {
      if (this.#isOpen) throw error;
    });
  }

  /** How many activities have run. */
  get callCount(): number {
    return this.#activities.started;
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

  async #perform(activity: string, input: unknown): Promise<unknown> {
    const { workflowId = '', runId = '' } = Context.current().info.workflowExecution ?? {};
    if (activity === 'keeper.ask') return this.#admit(input as LockRequest);
    if (activity === 'keeper.release' || activity === 'keeper.yield') return undefined;
    if (activity === 'keeper.settle') return HELD;
    if (activity === 'keeper.watch')
      throw ApplicationFailure.create({ type: 'NotYet', message: 'held', nextRetryDelay: '30 days' });
    this.#checkDeclared(activity, workflowId);
    return (await this.#runOf(workflowId, runId)).cloud.perform(activity, input);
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

  /** Border compatibility is checked from declarations, so each activity on the zone's queue must be declared. */
  #checkDeclared(activity: string, workflowId: string): void {
    const { workflowType, taskQueue } = Context.current().info;
    const { zone, machine } = this.#inputs.get(workflowId) ?? {};
    // A child workflow's input is not known here, so all zones count as its own.
    const isOwnZone =
      zone === undefined ? taskQueue.startsWith(zoneQueue('')) : taskQueue === zoneQueue(zone);
    if (isOwnZone && !isDeclared({ type: workflowType as OperationType, machine }, activity))
      this.#undeclared.add(`${workflowType}: ${activity}`);
  }

  /** Grants every lock request at once. */
  async #admit({ operation, workflowId, zone }: LockRequest): Promise<void> {
    const revived = this.#runs.get(workflowId)?.mayBeRevived && { mayBeRevived: true };
    const answer: LockReply = {
      kind: 'granted',
      operation,
      fence: { zone, epoch: 1, number: 1, operation },
      ...revived,
    };
    await this.client.workflow.getHandle(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
    throw ApplicationFailure.create({ type: 'NotYet', message: 'asked', nextRetryDelay: '1 minute' });
  }

  async start(operation: Operation): Promise<Run> {
    const workflowId = `${operation.type}-${this.#runs.size + 1}-${Date.now()}`;
    const handleOf = (id: string) => this.client.workflow.getHandle(id);
    const run = new Run(handleOf(workflowId), handleOf, operation);
    this.#runs.set(workflowId, run);
    this.#inputs.set(workflowId, operation.input);
    const args = [{ actor: 'alice', environment: 'prod.example.com', ...operation.input }];
    await this.#step; // this skip may be longer than the new operation's question deadline
    await this.client.workflow.start(operation.type, { taskQueue: TASK_QUEUES.workflows, workflowId, args });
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
    assert.deepEqual([...this.#undeclared], [], 'add these to domain/zone/state/border-needs.ts');
  }
}
