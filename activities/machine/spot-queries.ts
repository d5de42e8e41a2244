/**
 * Finds the spot nodes that EC2 is about to reclaim, or has reclaimed. The notice is read from the status of the spot
 * request, which needs no agent on the node and cannot be forged by one.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/spot-request-status.html
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  paginateDescribeInstances,
  paginateDescribeSpotInstanceRequests,
  type EC2Client,
  type Instance,
} from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { collectPages } from '../../connections/pagination.ts';
import { chunksOf, MAX_FILTER_VALUES } from '../../domain/pagination.ts';
import { spotNodesOf } from '../../domain/plans/node/spot-nodes.ts';
import {
  hasSpotPool,
  SPOT_NOTICE_MS,
  type InterruptedNode,
  type SpotNode,
} from '../../domain/zone/automation/spot.ts';
import { slotsOf } from '../../domain/zone/state/slots.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

interface SpotPollInput {
  readonly zone: string;
  /** The instances whose interruption is being handled. */
  readonly known: readonly string[];
  readonly limitMs: number;
}

interface SpotLookInput {
  readonly zone: string;
  readonly instanceIds: readonly string[];
  /** The machines to report if they have their data volume, but no instance. */
  readonly slots?: readonly string[];
}

/** Time between reads of the notices, in poll intervals: 5 s by default, as AWS recommends. */
const NOTICE_POLLS = 2.5;
/** Unless the notices change, only every fourth round reads the zone manifest and the instances. */
const FULL_CHECK_ROUNDS = 4;
/**
 * This activity runs permanently, and Temporal persists every heartbeat and Temporal Cloud bills it. The workflow's
 * heartbeat timeout of 30 s alone decides how soon another worker takes over.
 */
const HEARTBEAT_MS = 20_000;

const idsOf = (nodes: readonly SpotNode[]): string[] => nodes.map(({ instanceId }) => instanceId);

export const spotQueries = (
  { s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>,
  { bucket, pollMs }: Pick<ActivitySettings, 'bucket' | 'pollMs'>,
) => {
  const readZone = async (zone: string, signal: AbortSignal) => {
    const { manifest } = (await readManifest(s3, { bucket, key: manifestKey(zone) }, signal)) ?? {};
    if (manifest?.state !== 'active') return { active: false, environment: '', nodes: [], manifest };
    const nodes = spotNodesOf(manifest);
    return {
      active: nodes.length > 0 || hasSpotPool(manifest.spec),
      environment: manifest.environment,
      nodes,
      manifest,
    };
  };
  return {
    /** Polls until another node is interrupted, the zone has nothing left to watch, or `limitMs` has passed. */
    'spot.watch': asActivity(
      'watch the spot nodes',
      async ({ zone, known, limitMs }: SpotPollInput) => {
        const signal = Context.current().cancellationSignal;
        const end = Date.now() + limitMs;
        for (let round = 0, before = ''; ; round++) {
          const notices = await readNotices(ec2, signal);
          const current = [...notices.keys()].join();
          if (current !== before || round % FULL_CHECK_ROUNDS === 0) {
            const { active, nodes } = await readZone(zone, signal);
            const others = nodes.filter(({ instanceId }) => !known.includes(instanceId));
            const found = idsOf(await interruptedAmong(ec2, others, notices, signal));
            if (!active || found.length > 0 || Date.now() >= end)
              return { active, found, known: idsOf(nodes).filter((id) => known.includes(id)) };
          }
          before = current;
          await sleep(NOTICE_POLLS * pollMs, undefined, { signal });
        }
      },
      HEARTBEAT_MS,
    ),

    /** Returns which of these instances are still spot nodes of the zone, and which of those are interrupted. */
    'spot.look': asActivity(
      'check the spot nodes',
      async ({ zone, instanceIds, slots = [] }: SpotLookInput) => {
        const signal = Context.current().cancellationSignal;
        const [{ environment, nodes, manifest }, notices] = await Promise.all([
          readZone(zone, signal),
          readNotices(ec2, signal),
        ]);
        const wanted = nodes.filter(({ instanceId }) => instanceIds.includes(instanceId));
        const interrupted = await interruptedAmong(ec2, wanted, notices, signal);
        const emptySlots = (manifest?.state === 'active' ? slotsOf(manifest) : [])
          .filter(({ machine, state }) => state !== undefined && slots.includes(machine))
          .map(({ machine }) => machine);
        return {
          environment,
          bucket,
          remaining: idsOf(wanted),
          interrupted,
          ...(emptySlots.length > 0 && { emptySlots }),
        };
      },
    ),
  };
};

/** The time of termination, by instance id. */
type Notices = ReadonlyMap<string, number>;

/** Reads the notices of the whole account, which takes one request however large the zone is. */
async function readNotices(client: EC2Client, abortSignal: AbortSignal): Promise<Notices> {
  const Filters = [{ Name: 'status-code', Values: ['marked-for-termination'] }];
  const pages = paginateDescribeSpotInstanceRequests({ client }, { Filters }, { abortSignal });
  const requests = await collectPages(pages, (page) => page.SpotInstanceRequests);
  return new Map(
    requests.map(({ InstanceId = '', Status }) => [
      InstanceId,
      (Status?.UpdateTime?.getTime() ?? temporalNow()) + SPOT_NOTICE_MS,
    ]),
  );
}

async function interruptedAmong(
  ec2: EC2Client,
  nodes: readonly SpotNode[],
  notices: Notices,
  signal: AbortSignal,
): Promise<InterruptedNode[]> {
  const instances = await describeInstances(ec2, nodes, signal);
  return nodes.flatMap((node) => {
    const instance = instances.get(node.instanceId);
    const at = isReclaimed(instance) ? temporalNow() : notices.get(node.instanceId);
    if (at === undefined) return [];
    const hasNoVolumes = instance?.State?.Name === 'running' && instance.BlockDeviceMappings?.length === 1;
    const terminatesAt = new Date(at).toISOString();
    return [
      { ...node, terminatesAt, instanceType: instance?.InstanceType, ...(hasNoVolumes && { hasNoVolumes }) },
    ];
  });
}

/** Returns the ids of the instances that EC2 has reclaimed, or terminated so long ago that it no longer lists them. */
export async function reclaimedAmong(
  client: EC2Client,
  nodes: readonly SpotNode[],
  abortSignal: AbortSignal,
): Promise<string[]> {
  const instances = await describeInstances(client, nodes, abortSignal);
  return idsOf(nodes).filter((id) => isReclaimed(instances.get(id)));
}

const isReclaimed = (instance: Instance | undefined): boolean =>
  instance === undefined || instance.StateReason?.Code === 'Server.SpotInstanceTermination';

async function describeInstances(
  client: EC2Client,
  nodes: readonly SpotNode[],
  abortSignal: AbortSignal,
): Promise<ReadonlyMap<string | undefined, Instance>> {
  const answers = chunksOf(idsOf(nodes), MAX_FILTER_VALUES).map((Values) =>
    collectPages(
      paginateDescribeInstances({ client }, { Filters: [{ Name: 'instance-id', Values }] }, { abortSignal }),
      (page) => page.Reservations,
    ),
  );
  const instances = (await Promise.all(answers)).flat().flatMap(({ Instances = [] }) => Instances);
  return new Map(instances.map((instance) => [instance.InstanceId, instance]));
}
