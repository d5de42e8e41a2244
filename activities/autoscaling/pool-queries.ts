import { DescribeInstanceTypesCommand, type _InstanceType, type EC2Client } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import type { ScalingPool } from '../../domain/autoscaling/cluster.ts';
import type { PoolPlacement } from '../../domain/zone/kubernetes/pod-fit.ts';
import { scalingPoolsOf, type InstanceTypeFacts } from '../../domain/autoscaling/pools.ts';
import { holderAllowingScaleUps, isLockHeld } from '../../domain/lock/leases.ts';
import { scopesConflict, WORKER_JOIN_SCOPE } from '../../domain/lock/scope.ts';
import { isOwnParent } from '../../domain/approvals/parents.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { hasScalingPool, poolScales } from '../../domain/zone/spec/pool-size.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { createFencingTokenReader } from '../cloud/fences.ts';
import { readZoneServices, type ZoneServicesLocation } from '../cloud/store/services.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface ZonePools {
  readonly environment: string;
  readonly bucket: string;
  readonly pools: readonly ScalingPool[];
  /** The workflow id of an operation that holds the zone lock, or upgrades or recovers the zone, and so keeps nodes from being removed. */
  readonly blocksRemovals?: string | undefined;
  /** The same for joins, which can run beside rolls. */
  readonly blocksJoins?: string | undefined;
  /** Set while that operation lets pools grow all the same. */
  readonly allowsScaleUps?: true;
}

export const poolQueries = (
  { s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>,
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => {
  const poolsOf = createPoolReader(ec2);
  return {
    /** Returns null unless the zone is active and has a pool that scales. */
    'pools.look': asActivity(
      'read the pools that scale',
      async ({ zone }: { readonly zone: string }): Promise<ZonePools | null> => {
        const signal = Context.current().cancellationSignal;
        // The lock is read first: if it is free, the zone manifest has all changes of the last holder.
        const lock = await createFencingTokenReader(s3, bucket)(zone, signal);
        const { manifest } = (await readManifest(s3, { bucket, key: manifestKey(zone) }, signal)) ?? {};
        if (manifest?.state !== 'active' || !hasScalingPool(manifest.spec)) return null;
        const holders = lock && isLockHeld(lock) ? (lock.holders ?? []) : [];
        return {
          environment: manifest.environment,
          bucket,
          pools: await poolsOf(manifest, signal),
          blocksRemovals: holders[0]?.workflowId ?? (await runningUpgradeOrRecovery(temporal, zone)),
          blocksJoins: holders.find((holder) => scopesConflict(holder, WORKER_JOIN_SCOPE))?.workflowId,
          ...(holderAllowingScaleUps(holders) && { allowsScaleUps: true }),
        };
      },
    ),

    /** Returns the pools that have fewer schedulable nodes than their maximum. */
    'pools.belowMaximum': asActivity(
      'read the sizes of the pools',
      async (name: ZoneServicesLocation): Promise<PoolPlacement[]> => {
        const signal = Context.current().cancellationSignal;
        const { manifest } = await readZoneServices(s3, name, signal);
        const joined = new Set(zoneStateOf(manifest, undefined).workers.map(({ machine }) => machine));
        return (await poolsOf(manifest, signal))
          .filter(({ machines, max }) => machines.filter((one) => joined.has(one)).length < max)
          .map(({ shape, availabilityZones }) => ({ shape, availabilityZones }));
      },
    ),
  };
};

/** Asks EC2 only once about each instance type. */
function createPoolReader(
  ec2: EC2Client,
): (manifest: ZoneManifest, signal: AbortSignal) => Promise<ScalingPool[]> {
  const types = new Map<string, InstanceTypeFacts>();
  return async (manifest, signal) => {
    for (const { instanceType } of manifest.spec.workers.filter(poolScales))
      if (!types.has(instanceType)) types.set(instanceType, await describeType(ec2, instanceType, signal));
    return scalingPoolsOf(manifest, (type) => types.get(type)!);
  };
}

/**
 * These operations hold no zone lock, but need the nodes: the new zone's for the services that are yet to start and for an
 * undisturbed soak, and the old zone's for a rollback.
 */
export async function runningUpgradeOrRecovery(
  { workflow }: Client,
  zone: string,
): Promise<string | undefined> {
  const describe = (workflowId: string) =>
    workflow
      .getHandle(workflowId)
      .describe()
      .catch((error: Error) => {
        if (error.name !== 'WorkflowNotFoundError') throw error;
      });
  if ((await describe(`upgrade-${zone}`))?.status.name === 'RUNNING') return `upgrade-${zone}`;
  const creation = await describe(`create-${zone}`);
  const creatorId = creation?.parentExecution?.workflowId;
  if (!creation || !creatorId) return undefined;
  const creator = await describe(creatorId);
  return creator?.status.name === 'RUNNING' && isOwnParent(creator, creation) ? creatorId : undefined;
}

async function describeType(
  ec2: EC2Client,
  type: string,
  abortSignal: AbortSignal,
): Promise<InstanceTypeFacts> {
  const command = new DescribeInstanceTypesCommand({ InstanceTypes: [type as _InstanceType] });
  const { InstanceTypes = [] } = await ec2.send(command, { abortSignal });
  const { VCpuInfo, MemoryInfo, ProcessorInfo, GpuInfo } = InstanceTypes[0] ?? {};
  return {
    cores: VCpuInfo?.DefaultVCpus ?? 0,
    memoryMib: MemoryInfo?.SizeInMiB ?? 0,
    architecture: ProcessorInfo?.SupportedArchitectures?.includes('arm64') ? 'arm64' : 'amd64',
    nvidiaGpus: GpuInfo?.Gpus?.find(({ Manufacturer }) => Manufacturer === 'NVIDIA')?.Count ?? 0,
  };
}
