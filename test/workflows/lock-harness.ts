/** Runs the zone lock manager with a real Temporal server, a zone store, and operations that the test releases. */
import { ListObjectsV2Command } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import type { Client, WorkflowHandle, WorkflowHandleWithFirstExecutionRunId } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { setTimeout as sleep } from 'node:timers/promises';
import { lockRequestMutations } from '../../activities/lock/lock-request-mutations.ts';
import { resetQueries } from '../../activities/lock/reset-queries.ts';
import { lockManagerMutations } from '../../activities/lock/lock-mutations.ts';
import { guardMutationsWithZoneLock } from '../../activities/runtime/wrappers.ts';
import { storeMutations } from '../../activities/store/store-mutations.ts';
import {
  createEndedOperationCheck,
  createFencingTokenReader,
  createZoneLockCheck,
  createZoneLockCheckCache,
} from '../../activities/cloud/fences.ts';
import { readLockRecord } from '../../activities/cloud/store/locks.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { lockManagerWorkflowId, type LockState } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  LOCK_MANAGER_WORKFLOW_TYPE,
  type QueuePosition,
} from '../../domain/lock/messages.ts';
import { firstRunIdOf, operationIdOf } from '../../domain/operations/operation-id.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { RestoreDetector } from '../../workers/database-restores.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { realServer } from './toy-runtime.ts';
import { toyBundle } from './toy-bundle.ts';
import { untilValue } from '../waiting.ts';

/** How long a zone stays locked after its holder is lost. */
export const QUIET_MS = 3_000;

/** The zone store, which outlives a Temporal server. */
export interface Store {
  readonly cloud: Cloud;
  readonly bucket: string;
}

export const openStore = async (): Promise<Store> => {
  const cloud = await startCloud();
  return { cloud, bucket: await cloud.bucket('keeper') };
};

export class LockHarness {
  readonly #env: TestWorkflowEnvironment;
  readonly #cloud: Cloud;
  readonly #bucket: string;
  /** True when the store is the stage's own. */
  readonly #ownsStore: boolean;
  readonly calls: string[] = [];
  /** The zones for whose operations the check of a reset fails. */
  readonly uncheckable = new Set<string>();
  #workers: readonly Worker[] = [];
  #running: Promise<unknown> = Promise.resolve();
  /** By workflow id: the operation has reached its mutation, and the test has released it. */
  readonly #acting = new Latches();
  readonly #let = new Latches();

  private constructor(env: TestWorkflowEnvironment, { cloud, bucket }: Store, ownsStore: boolean) {
    this.#env = env;
    this.#cloud = cloud;
    this.#bucket = bucket;
    this.#ownsStore = ownsStore;
  }

  /**
   * @param store an existing store; default: a new one
   * @param database Temporal's database file; default: an empty database in memory
   * @param detectsRestores checks for a restore before the workers start, as a worker process does
   */
  static async open(store?: Store, database?: string, detectsRestores = false): Promise<LockHarness> {
    const env = await realServer([], undefined, database);
    const stage = new LockHarness(env, store ?? (await openStore()), store === undefined);
    if (detectsRestores) await stage.checkForRestore();
    await stage.#start();
    return stage;
  }

  async #start(): Promise<void> {
    const { s3 } = this.#cloud.clients;
    const env = this.#env;
    const settings = { bucket: this.#bucket, pollMs: 50, quietMs: QUIET_MS };
    const common = {
      connection: env.nativeConnection,
      maxHeartbeatThrottleInterval: '50 milliseconds',
    } as const;
    const workflowBundle = await toyBundle('test/workflows/toys-keeper.ts');
    this.#workers = await Promise.all([
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.workflows,
        workflowBundle,
        workerDeploymentOptions: pinnedDeploymentOptions(workflowBundleVersion(workflowBundle)),
        activities: {
          ...workflowWorkerActivities().activities,
          'toy.act': this.#act(),
          ...this.#mutations(),
        },
      }),
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.keeper,
        activities: {
          ...lockManagerMutations({ s3 }, env.client, settings),
          ...lockRequestMutations({ s3 }, env.client, settings, {
            restoreMs: 500,
            othersMs: Infinity,
            rollbackMs: 1_000,
          }),
          'keeper.checkReset': async (input) => {
            if (this.uncheckable.has(input.operation.split('.')[0])) throw new Error('the keeper is down');
            return resetQueries({ s3 }, env.client, settings)['keeper.checkReset'](input);
          },
        },
      }),
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.aws,
        activities: guardMutationsWithZoneLock(
          storeMutations({ s3 }, settings),
          createZoneLockCheckCache(createFencingTokenReader(s3, this.#bucket)),
        ),
      }),
    ]);
    this.#running = Promise.all(this.#workers.map((worker) => worker.run()));
    await registerTemporalWorkerVersion(env.client, workflowBundleVersion(workflowBundle));
  }

  /** Mutations that check their lease, and note their calls. */
  #mutations() {
    const { s3 } = this.#cloud.clients;
    const readFence = createFencingTokenReader(s3, this.#bucket);
    const hasEnded = createEndedOperationCheck(s3, this.#bucket);
    const note = asActivity('note the call', async ({ lease }) => {
      await createZoneLockCheck(readFence, lease, hasEnded)('what the toy does');
      const { activityType, workflowExecution } = Context.current().info;
      this.calls.push(`${workflowExecution?.workflowId} ${activityType}`);
    });
    return { 'toy.create': note, 'toy.grow': note, 'toy.shift': note };
  }

  /** The toy mutation. It blocks until the test releases it, and then checks its lease. */
  #act() {
    const readFence = createFencingTokenReader(this.#cloud.clients.s3, this.#bucket);
    return asActivity('act', async ({ lease }: { readonly lease: Fence }): Promise<number> => {
      const { info, cancelled } = Context.current();
      const workflowId = info.workflowExecution?.workflowId ?? '';
      this.#acting.open(workflowId);
      await Promise.race([this.#let.opened(workflowId), cancelled]);
      await createZoneLockCheck(readFence, lease)('what the toy does');
      return lease.number;
    });
  }

  async close(): Promise<void> {
    for (const worker of this.#workers) worker.shutdown();
    await this.#running;
    if (this.#ownsStore) await this.#cloud.stop();
    await this.#env.teardown();
  }

  checkForRestore() {
    return new RestoreDetector(this.#cloud.clients.s3, this.client, this.#bucket).check();
  }

  /** The keys of the operations' records. */
  async records() {
    const list = new ListObjectsV2Command({ Bucket: this.#bucket, Prefix: 'operations/' });
    return (await this.#cloud.clients.s3.send(list)).Contents.map(({ Key }) => Key);
  }

  get client(): Client {
    return this.#env.client;
  }

  /** Starts an operation that locks a zone, or one service of it. */
  begin(zone: string, name: string, service?: string, type = 'ToyHolder'): Promise<WorkflowHandle> {
    return this.client.workflow.start(type, {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: `${zone}-${name}`,
      args: [{ actor: 'alice', environment: 'test', onFailure: 'roll-back', zone, service }],
    });
  }

  /** Waits until the operation holds the lock. */
  waitUntilHolding({ workflowId }: WorkflowHandle): Promise<void> {
    return this.#acting.opened(workflowId);
  }

  /** Waits until the operation is queued for the lock. */
  async waitUntilQueued(zone: string, handle: WorkflowHandle): Promise<void> {
    const operation = operationIdOf(handle.workflowId, firstRunIdOf(await handle.describe()));
    const keeper = this.client.workflow.getHandle(lockManagerWorkflowId(zone));
    while (!(await keeper.query<QueuePosition, [string]>(LOCK_MANAGER_MESSAGES.standing, operation)).inLine)
      await sleep(50);
  }

  release({ workflowId }: WorkflowHandle): void {
    this.#let.open(workflowId);
  }

  /** The workflow ids of the operations that hold the zone's lease. */
  async holders(zone: string): Promise<readonly string[]> {
    return (await this.holding(zone)).holders.map(({ workflowId }) => workflowId);
  }

  async holding(zone: string): Promise<LockState> {
    const { signal } = new AbortController();
    return (await readLockRecord(this.#cloud.clients.s3, this.#bucket, zone, signal)).holding;
  }

  /** Waits until the zone is unlocked. */
  async waitUntilUnlocked(zone: string): Promise<void> {
    const readFence = createFencingTokenReader(this.#cloud.clients.s3, this.#bucket);
    await untilValue(
      async () => (await readFence(zone, new AbortController().signal))?.operation === '',
      Boolean,
      120,
      50,
    );
  }

  /** Starts a zone's lock manager before any request, and returns its first run. */
  startKeeper(zone: string, maxEvents: number): Promise<WorkflowHandleWithFirstExecutionRunId> {
    return this.client.workflow.start(LOCK_MANAGER_WORKFLOW_TYPE, {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: lockManagerWorkflowId(zone),
      followRuns: false,
      args: [{ zone, maxEvents }],
    });
  }
}

/** Named latches. Each opens once, and can be awaited before or after that. */
class Latches {
  readonly #gates = new Map<string, PromiseWithResolvers<void>>();

  #gate(name: string): PromiseWithResolvers<void> {
    const gate = this.#gates.get(name) ?? Promise.withResolvers<void>();
    this.#gates.set(name, gate);
    return gate;
  }
  open(name: string): void {
    this.#gate(name).resolve();
  }
  opened(name: string): Promise<void> {
    return this.#gate(name).promise;
  }
}
