import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import type { NodeDrainSummary } from '../../domain/zone/kubernetes/drain.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { monitoringDataLossLines, monitoringDataOn } from '../../domain/zone/state/monitoring-data.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { durationMs } from '../input/short-input.ts';
import { findZone } from '../zones/find-zone.ts';
import {
  findMachine,
  listZoneMachines,
  describeMachineStates,
  type MachineState,
} from '../zones/machines.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { GENESIS_DIRECTOR, isExternalHostId } from '../../domain/hosts.ts';
import { dataVolumeStep } from '../../domain/zone/steps/slot-steps.ts';
import type { queryNodeLoad } from '../zones/inspect.ts';
import { readZoneStateForManifest } from '../zones/zone-state.ts';
import { servicesWithoutSurge, withPlannedSurgePods } from '../../domain/services/kubernetes/surge-pods.ts';
import { computePlan } from '../compute-plan.ts';

/** Plans the removal of a node. @throws {ClientError} if the operation would be refused */
export async function prepare(
  sources: RequestDependencies,
  { zone, node: name, force = false, last = false, ...options }: ParsedShortInput<'NodeRemove'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'NodeRemove'>> {
  const drainDeadlineMs = durationMs(options, 'drainDeadline', what);
  const { context } = sources;
  const manifest = await findZone(zone, context);
  await assertSupportedZone(context, manifest, 'NodeRemove');
  const found = findMachine(manifest, name);
  const { machine, role, instanceId } = found;
  if (!last && listZoneMachines(manifest).filter((other) => other.role === role).length === 1) {
    const message = `Cannot remove ${machine}: it is the last ${role} of "${manifest.zone}"`;
    throw new ClientError('refused', message, { expectation: '--last to confirm' });
  }
  const { environment, domain } = manifest;
  const { bucket } = context.store;
  const input = {
    environment,
    zone: manifest.zone,
    bucket,
    machine,
    instanceId,
    force,
    last,
    drainDeadlineMs,
  };
  const plan = await computePlan(context, 'NodeRemove', input, { manifest: async () => manifest });
  const [state] = await withAws(context, (aws) => describeMachineStates(aws, [found]));
  if (state === undefined) throw new Error(`Cannot get the state of ${machine}`);
  const load = await previewDrain(sources, plan);
  return {
    type: 'NodeRemove',
    id: `remove-${plan.zone}-${machine}`,
    question: `Remove ${machine} from ${domain}?`,
    plan: formatNodeRemovalPlan(manifest, plan, state, load),
    destroys: machineDestructionLines(manifest, plan, load),
    document: { ...plan, state: state.state, load: load ?? null },
    hash: plan.hash,
    input,
    done: formatNodeRemovalResult,
  };
}

/** What a drain of the machine would do. `undefined` if it has no node, or the zone does not respond. */
export async function previewDrain(
  sources: RequestDependencies,
  plan: RemovePlan,
): ReturnType<typeof queryNodeLoad> {
  if (plan.node === undefined) return undefined;
  // Only the zone's Temporal worker can list the node's pods.
  const inspect = await import('../zones/inspect.ts');
  const load = await inspect.queryNodeLoad(await sources.temporal(), plan);
  if (!load?.standIns?.length) return load;
  const { context } = sources;
  const manifest = await findZone(plan.zone, context);
  const { recorded } = await withAws(context, (aws) =>
    readZoneStateForManifest(aws, context.store.bucket, manifest),
  );
  return withPlannedSurgePods(load, servicesWithoutSurge(recorded));
}

/** Everything that is lost with a machine, for the `destroys` of a request. */
export const machineDestructionLines = (
  { made }: Pick<ZoneManifest, 'made'>,
  { machine, parts }: Pick<RemovePlan, 'machine' | 'parts'>,
  load?: NodeDrainSummary,
): string[] => [
  `machine ${machine}${parts.some(({ step }) => step === dataVolumeStep(machine)) ? ', and everything in its /srv/data' : ''}`,
  ...(parts.some(({ kind }) => kind === 'elastic-ip')
    ? [`the public address of ${machine}: clients that use it directly lose the zone`]
    : []),
  ...monitoringDataOn(machine, made),
  ...(load?.lost ?? []).map((pod) => `pod without a controller: ${pod}`),
  ...(load?.emptied ?? []).map((data) => `local data (emptyDir): ${data}`),
  ...(load?.stored ?? []).map((data) => `local data: ${data}`),
];

/** Renders a removal plan. Pods that will block the drain are listed first. */
export function formatNodeRemovalPlan(
  { made }: Pick<ZoneManifest, 'made'>,
  plan: RemovePlan,
  { state }: Pick<MachineState, 'state'>,
  load: NodeDrainSummary | undefined,
): string {
  const { machine, domain, instanceId, node, parts, hash, force } = plan;
  const list = (title: string, items: readonly string[]) =>
    items.length === 0 ? [] : [title, ...items.map((item) => `  ${item}`)];
  const blocked = (load?.blocked ?? []).map(({ pod, because }) => `${pod}: ${because}`);
  const unknown = node !== undefined && load === undefined;
  return [
    ...list('pods that currently block the drain:', blocked),
    `${machine} leaves ${domain}: ${instanceId === '' ? 'partly created, no known EC2 instance' : `${instanceId} (${state})`}, plan ${hash.slice(0, 12)}`,
    ...(unknown ? ["its pods are unknown: the zone's Temporal worker is not responding"] : []),
    ...list('pods that are evicted:', load?.evict ?? []),
    ...list(
      'of these, a surge pod on another node first takes over from:',
      (load?.standIns ?? []).map(({ pod }) => pod),
    ),
    ...list(
      'Deployments that are restarted, so that a new pod serves before the old one stops:',
      load?.restarts ?? [],
    ),
    ...list(
      `pods without a controller${force ? '' : ' (deleted after confirmation, or with --force)'}:`,
      load?.lost ?? [],
    ),
    ...list('local data that is lost with its pods (emptyDir):', load?.emptied ?? []),
    ...list('local data that is lost with the machine:', load?.stored ?? []),
    ...list('pods that run until the machine is terminated:', load?.stay ?? []),
    ...list(
      'resources to delete:',
      parts.map(({ step, id }) => `${step}  ${id}`),
    ),
    ...(parts.some(({ step }) => step === dataVolumeStep(machine))
      ? ['cannot be undone: everything in its /srv/data is deleted']
      : []),
    ...monitoringDataLossLines(machine, made),
  ].join('\n');
}

const WORKER_HOST_NOTE =
  'the external host still has its private keys: run "./join leave" on it to delete them';
const GENESIS_HOST_NOTE =
  'the genesis host still has its private keys and a copy of etcd: run "./genesis leave" on it to delete them, and "zonewright zone update" to close the etcd ports to it';

export const formatNodeRemovalResult = ({
  machine,
  instanceId,
  evicted,
  removed,
  notBack,
}: OperationResult<'NodeRemove'>): string =>
  [
    `${machine} is removed: ${instanceId || 'no known instance'}, ${evicted} ${evicted === 1 ? 'pod' : 'pods'} evicted, ${removed} resources deleted`,
    ...(isExternalHostId(instanceId)
      ? [machine === GENESIS_DIRECTOR.name ? GENESIS_HOST_NOTE : WORKER_HOST_NOTE]
      : []),
    ...(notBack === undefined ? [] : [`workloads not fully recovered: ${notBack}`]),
  ].join('\n');
