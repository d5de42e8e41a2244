/** Runs the real service workflows and activities against a zone without machines. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { causeWatchActivities } from '../../workers/cause-watch.ts';
import { guardMutationsWithZoneLock, asReadOnlyActivities } from '../../activities/runtime/wrappers.ts';
import { createActivitiesForResourceKinds } from '../../activities/runtime/handler-activities.ts';
import { routeMutations } from '../../activities/routes/route-mutations.ts';
import { serviceMutations } from '../../activities/service/service-mutations.ts';
import { serviceQueries } from '../../activities/service/service-queries.ts';
import { createServiceHandlers } from '../../activities/zone.ts';
import type { ServicesAccess } from '../../activities/service/access.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import { LOCK_MANAGER_MESSAGES, type LockReply } from '../../domain/lock/messages.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import type { OperationType } from '../../domain/operations.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import {
  buildChangeRequest,
  planServiceChangeOrThrow,
  type DesiredService,
} from '../../domain/plans/service/change.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import type { WorkerNode } from '../../domain/services/spec/placement.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { RollOptions } from '../../domain/services/spec/roll-options.ts';
import { serializeServicesSpec, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { realServer } from '../workflows/toy-runtime.ts';
import { planActivities } from '../workflows/plan-activities.ts';
import { bundlesDeliveryId } from '../../domain/services/spec/deployment.ts';
import { deliveryName } from '../../domain/applications/release.ts';
import { applicationMutations } from '../../activities/application/release-mutations.ts';
import { applicationQueries } from '../../activities/application/plan-queries.ts';

export const ZONE = 'zone03';
type AnyActivity = (input: never) => Promise<unknown>;

/** The zone that the operations run against. */
export interface TestZone {
  readonly access: ServicesAccess;
  readonly workers: readonly WorkerNode[];
  start(): Promise<void>;
  stop(): Promise<void>;
}

interface Extras {
  /** The port of the Temporal UI (default: no UI). */
  readonly uiPort?: number;
  /** The workflow bundle (default: the product's). */
  readonly workflows?: ReturnType<typeof workflowBundle>;
  /** Further activities of the zone's worker. */
  readonly activitiesOf?: (access: ServicesAccess) => object;
}

/** Every operation is granted this fence, because the tests roll services concurrently. */
const FENCE = { zone: ZONE, epoch: 1, number: 1, operation: 'all' };

const keeperActivities = (client: Client): Record<string, AnyActivity> => ({
  ...causeWatchActivities(client),
  'keeper.ask': async ({ operation, workflowId }: LockRequest) => {
    const answer: LockReply = { kind: 'granted', operation, fence: FENCE };
    await client.workflow.getHandle(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
  },
  'keeper.release': async () => undefined,
  'keeper.allowScaleUps': async () => undefined,
  'keeper.stopScaleUps': async () => false,
});

export class ServiceHarness<Z extends TestZone> {
  readonly zone: Z;
  readonly recorded: Record<string, RecordedService> = {};
  /** Set for a zone with a pool that scales. */
  pools: ZoneState['pools'];
  /** The size of the nodes that the pools would add. */
  coresOfNewNodes = 100;
  /** Uploaded services files, by digest. */
  readonly sent: Record<string, ServicesSpec> = {};
  /** The contents of manifests, by digest. They reach the border without KMS and S3. */
  readonly bundles = new Map<string, string>();
  readonly #delivered = new Map<string, string>();
  /** A hook that is awaited before each in-cluster activity, so that a test can act at that point. */
  beforeActivity: (activity: string) => Promise<void> = async () => undefined;
  /** Like `beforeActivity`, after an activity has succeeded. */
  afterActivity: (activity: string, input: never, runAgain: () => Promise<unknown>) => Promise<void> =
    async () => undefined;
  readonly #env: TestWorkflowEnvironment;
  #workers: readonly Worker[] = [];
  #running: Promise<unknown> = Promise.resolve();

  private constructor(env: TestWorkflowEnvironment, zone: Z) {
    this.#env = env;
    this.zone = zone;
  }

  /** Also starts the zone. `close` stops both. */
  static async open<Z extends TestZone>(zone: Z, extras: Extras = {}): Promise<ServiceHarness<Z>> {
    const { uiPort, workflows = workflowBundle(), activitiesOf } = extras;
    const [env, bundle] = await Promise.all([realServer([], uiPort), workflows, zone.start()]);
    const lab = new ServiceHarness(env, zone);
    await lab.#start(bundle, activitiesOf?.(zone.access));
    return lab;
  }

  get client(): Client {
    return this.#env.client;
  }

  get address(): string {
    return this.#env.address;
  }

  /** The zone state that service plans are computed from. */
  get zoneState(): ZoneState {
    return {
      zone: ZONE,
      environment: 'example.com',
      domain: `${ZONE}.example.com`,
      zoneCreatedAt: '2026-01-01T00:00:00Z',
      workers: this.zone.workers,
      pools: this.pools,
      publicPorts: [80, 443],
      hasServicesAuthority: true,
      recorded: this.recorded,
    };
  }

  async #start(bundle: Awaited<ReturnType<typeof workflowBundle>>, more: object = {}): Promise<void> {
    const common = {
      connection: this.#env.nativeConnection,
      maxHeartbeatThrottleInterval: '100 milliseconds',
    } as const;
    const hosted = [
      { taskQueue: TASK_QUEUES.workflows, workflowBundle: bundle, ...workflowWorkerActivities() },
      { taskQueue: TASK_QUEUES.aws, activities: this.#storeActivities() },
      { taskQueue: TASK_QUEUES.keeper, activities: keeperActivities(this.client) },
      { taskQueue: TASK_QUEUES.pki, activities: { 'manifests.deliver': this.#deliver } },
      { taskQueue: zoneQueue(ZONE), activities: { ...this.#zoneActivities(), ...more } },
    ];
    this.#workers = await Promise.all(hosted.map((one) => Worker.create({ ...common, ...one })));
    this.#running = Promise.all(this.#workers.map((worker) => worker.run()));
  }

  start(type: OperationType, workflowId: string, input: object): Promise<WorkflowHandle> {
    const common = {
      actor: 'alice',
      environment: 'example.com',
      zone: ZONE,
      bucket: 'store',
      onFailure: 'roll-back',
    };
    return this.client.workflow.start(type, {
      taskQueue: TASK_QUEUES.workflows,
      workflowId,
      args: [{ ...common, ...input }],
    });
  }

  /** Starts a change of one service, with its plan already approved. */
  change(wish: DesiredService, input: object = {}): Promise<WorkflowHandle> {
    const { service } = wish;
    const { hash } = planServiceChangeOrThrow(
      buildChangeRequest(this.zoneState, wish, this.recorded[service]),
    );
    return this.start('RollingServiceUpdate', `roll-${service}`, { ...wish, ...input, approvedPlan: hash });
  }

  /** Starts applying a services file, with the plan already approved. */
  apply(
    services: ServicesSpec,
    options: RollOptions,
    prune = false,
    only?: string[],
  ): Promise<WorkflowHandle> {
    const id = ['services', ...(only ?? [])].join('-');
    const { zoneState: ground } = this;
    const { hash } = planApply({ ground, services, running: this.recorded, options, prune, only });
    const { digest } = serializeServicesSpec(services);
    this.sent[digest] = services;
    return this.start('ApplyServices', id, { services: digest, options, prune, only, approvedPlan: hash });
  }

  async close(): Promise<void> {
    for (const worker of this.#workers) worker.shutdown();
    await this.#running;
    await Promise.all([this.zone.stop(), this.#env.teardown()]);
  }

  readonly #deliver = async ({
    service,
    purpose,
    wanted,
  }: {
    service: string;
    purpose: 'plan' | 'release';
    wanted: string;
  }): Promise<void> => {
    const texts = [this.bundles.get(wanted) ?? []].flat();
    this.#delivered.set(bundlesDeliveryId(deliveryName(service, purpose)), JSON.stringify(texts));
  };

  #zoneActivities(): Record<string, AnyActivity> {
    const access = { ...this.zone.access, readDelivered: async (id: string) => this.#delivered.get(id) };
    const held = Object.entries<AnyActivity>(zoneActivities(access)).map(([name, run]) => {
      const first = async (input: never) => {
        await this.beforeActivity(name);
        const result = await run(input);
        await this.afterActivity(name, input, () => run(input));
        return result;
      };
      return [name, first] as const;
    });
    return Object.fromEntries(held);
  }

  /** The zone store, in memory. */
  #storeActivities(): Record<string, AnyActivity> {
    const { recorded, sent } = this;
    const unused = () => Promise.reject(new Error('Plans of services need none of these'));
    const sources = {
      manifest: unused,
      backup: unused,
      recordSets: unused,
      controlPlane: unused,
      recoverySource: unused,
      zones: unused,
      imageTags: unused,
      ground: async () => this.zoneState,
      services: async (digest: string) => sent[digest] ?? {},
    };
    return {
      ...planActivities({ sources }),
      'services.names': async ({ services }: { services: string }) => [
        ...new Set([...Object.keys(recorded), ...Object.keys(sent[services] ?? {})]),
      ],
      'services.ground': async ({
        services,
      }: {
        services: string[];
      }): Promise<Pick<ZoneState, 'recorded'>> => {
        const wanted = Object.entries(recorded).filter(([name]) => services.includes(name));
        return { recorded: Object.fromEntries(wanted) };
      },
      'services.note': async ({ services }: { services: Record<string, RecordedService | null> }) => {
        for (const [name, one] of Object.entries(services)) {
          if (one) recorded[name] = one;
          else delete recorded[name];
        }
      },
      'pools.belowMaximum': async () =>
        (this.pools ?? [])
          .filter(({ count, max = count }) => count < max)
          .map(({ taints = [] }) => ({
            availabilityZones: ['a'],
            shape: {
              labels: {},
              taints,
              allocatable: { cpu: this.coresOfNewNodes, memory: 2 ** 40, pods: 110 },
            },
          })),
      'manifest.hold': async () => undefined,
      'record.write': async () => ({ key: '' }),
      sweep: async () => ({ left: [], againAfterMs: 1 }),
    };
  }
}

const zoneActivities = (access: ServicesAccess) => {
  const settings = {
    consistencyWindowMs: 0,
    pollMs: 200,
    permits: createZoneLockCheckCache(async () => FENCE),
  };
  return {
    ...createActivitiesForResourceKinds(createServiceHandlers(access, settings), settings),
    ...guardMutationsWithZoneLock(
      {
        ...serviceMutations(access),
        ...routeMutations(access),
        ...applicationMutations(access),
      },
      settings.permits,
    ),
    ...asReadOnlyActivities({
      ...serviceQueries(access),
      ...applicationQueries(access),
    }),
  };
};
