/** Describes a machine that is to be removed, and moves its pods elsewhere. Shared by NodeRemove, NodeReplace and UpdateZone. */
import { TemporalFailure } from '@temporalio/workflow';
import type { DrainInput } from '../../activities/node/drain-mutations.ts';
import type { NodeDescription } from '../../activities/node/node-queries.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { InputOf } from '../../domain/operations.ts';
import type { AutomaticRepair } from '../../domain/automatic-repair.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { RefOf } from '../../domain/resources/index.ts';
import { blockedPodsText } from '../../domain/zone/kubernetes/drain.ts';
import { selectorForMachineResources } from '../../domain/zone/layout/machine-names.ts';
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { drainSteps, type RemovePlan } from '../../domain/plans/node/remove.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { convertScheduleToCloseTimeout } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { applyPlan } from '../runtime/steps.ts';
import { drainNode, drainBeforeTermination, handOverServices, unlessFailing } from './drain.ts';
import { isMachineRunning, releasePodsOfStoppedMachine } from './machine.ts';
import { drainedInstance } from './drained-instance.ts';
import { restartDeployments } from './restart-deployments.ts';
import { waitOrAskToTerminateMachine } from './terminate-fallback.ts';
import { withPlannedSurgePods } from '../../domain/services/kubernetes/surge-pods.ts';

export interface RemoveMachineInput extends Pick<
  InputOf<'NodeRemove'>,
  'zone' | 'bucket' | 'drainDeadlineMs' | 'scaleDown'
> {
  /** When AWS terminates the machine, ISO 8601. The drain then asks no question, and ends before that time. */
  readonly terminatesAt?: string | undefined;
  /** Set if the zone watch has started the operation. */
  readonly repair?: AutomaticRepair | undefined;
}

type DescribedNode = NodeDescription & Pick<DrainInput, 'withoutSurge' | 'scaleDownSince' | 'mayStop'>;

/** The current state of a machine that is to be removed. */
export interface StateOfMachineToRemove {
  readonly parts: readonly ManifestEntry[];
  readonly alive: boolean;
  readonly seen: DescribedNode | undefined;
}

export async function describeMachine(
  operation: Operation,
  input: RemoveMachineInput,
  plan: RemovePlan,
): Promise<StateOfMachineToRemove> {
  operation.repairs.machineInHand = plan.machine;
  const parts = await readMachineParts(operation, input, plan);
  return { parts, ...(await describeLiveMachine(operation, input, plan)) };
}

/** Once its replacement has joined, the deletion of a node frees no room. Its drain then keeps a last ready pod whose new pods find no node. */
export const alreadyReplaced = (state: StateOfMachineToRemove): StateOfMachineToRemove => ({
  ...state,
  seen: state.seen && { ...state.seen, mayStop: [] },
});

export const readMachineParts = (
  operation: Operation,
  { bucket, zone }: RemoveMachineInput,
  { machine }: RemovePlan,
): Promise<readonly ManifestEntry[]> =>
  operation.read['manifest.parts'](
    { bucket, key: manifestKey(zone), ...selectorForMachineResources(machine) },
    `reading the recorded resources of machine ${machine}`,
  );

/** Like {@link describeMachine}, without reading the zone manifest. */
export async function describeLiveMachine(
  operation: Operation,
  { bucket, zone, terminatesAt }: RemoveMachineInput,
  plan: RemovePlan,
): Promise<Omit<StateOfMachineToRemove, 'parts'>> {
  const alive = await isMachineRunning(operation, plan);
  const seen = await (terminatesAt === undefined ? describeNode : describeNodeQuickly)(operation, plan);
  if (seen?.standIns === undefined) return { alive, seen };
  const withoutSurge = await operation.read['services.withoutSurge'](
    { bucket, zone },
    'reading which services allow no extra instance',
  );
  return { alive, seen: { ...withPlannedSurgePods(seen, withoutSurge), withoutSurge } };
}

/** Moves the pods off a machine, if it has a node. Returns the result of {@link emptyNode}. */
export async function emptyMachine(
  operation: Operation,
  input: RemoveMachineInput,
  plan: RemovePlan,
  { seen, alive }: StateOfMachineToRemove,
): Promise<ServiceInstanceCounts | undefined> {
  if (seen?.uid === undefined) return undefined;
  return emptyNode(operation, plan, { ...seen, uid: seen.uid }, alive, input);
}

/** Describes the node and its pods. Returns `undefined` if the zone does not respond and the user continues anyway. */
async function describeNode(operation: Operation, plan: RemovePlan): Promise<NodeDescription | undefined> {
  const { node, instanceId, machine, zone } = plan;
  if (node === undefined) return undefined;
  await operation.waitIfPaused();
  const summary = `listing the pods on ${machine}`;
  let seen: NodeDescription | undefined;
  await waitOrAskToTerminateMachine(operation, machine, async () => {
    try {
      seen = await scheduleReadOnlyActivity['node.look'](
        { node, instanceId },
        { ...SHORT_ACTIVITY_OPTIONS, summary },
        zone,
      );
    } catch (error) {
      throw convertScheduleToCloseTimeout(
        5 * MINUTE,
        `the Temporal worker of ${zone} to list the pods on ${machine}`,
        error,
      );
    }
  });
  return seen;
}

/** Like {@link describeNode}, but gives up soon and without a question. */
async function describeNodeQuickly(
  operation: Operation,
  { node, instanceId, machine, zone }: RemovePlan,
): Promise<NodeDescription | undefined> {
  if (node === undefined) return undefined;
  const waiting = {
    what: `the list of pods on ${machine}`,
    then: 'it is not drained',
    giveUpMs: MINUTE,
    zone,
  };
  return unlessFailing(operation.waitOrThrow['node.look']({ node, instanceId }, waiting));
}

/** Describes a machine's removal for the approval prompt, starting with the pods that will block the drain. */
export function describeMachineRemoval(
  { machine, domain }: RemovePlan,
  { seen, parts }: StateOfMachineToRemove,
): string {
  if (seen === undefined)
    return [`remove ${machine} from ${domain}`, ...monitoringDataLossLines(machine, parts)].join(', which ');
  const blocked = seen.blocked.length > 0 ? ` (${blockedPodsText(seen.blocked)})` : '';
  const lost = seen.lost.length > 0 ? `; no controller will recreate ${seen.lost.join(', ')}` : '';
  return `remove ${machine}${blocked} from ${domain}: ${seen.evict.length} pods are evicted${lost}`;
}

/**
 * Moves all pods off a node, and waits until the node's services have regained their instances on other nodes. A
 * running machine is drained. A stopped machine's node is marked out of service, so that Kubernetes deletes its pods.
 *
 * @returns `undefined` if the services have recovered. Otherwise the number of instances that each service had before
 * the drain, so that the caller can wait for those numbers after it has deleted the machine.
 */
async function emptyNode(
  operation: Operation,
  plan: RemovePlan,
  seen: DescribedNode & { readonly uid: string },
  alive: boolean,
  { bucket, drainDeadlineMs, terminatesAt, repair }: RemoveMachineInput,
): Promise<ServiceInstanceCounts | undefined> {
  if (terminatesAt === undefined) await confirmPodLoss(operation, plan, seen);
  const counts = await countInstances(operation, plan, seen.services);
  await cordonNode(operation, plan, bucket);
  const drained = {
    ...plan,
    ...seen,
    restarted: alive ? await restartDeployments(operation, plan, seen) : undefined,
  };
  const instance = drainedInstance(operation, plan);
  if (terminatesAt !== undefined) {
    if (alive) await drainBeforeTermination(operation, drained, instance, terminatesAt);
    await handOverServices(operation, { ...plan, ...seen }, terminatesAt);
    return seen.services.length === 0 ? undefined : counts;
  }
  const end = alive ? await drainNode(operation, drained, instance, drainDeadlineMs) : 'dead';
  const isEmpty = end === 'dead' ? await releasePodsOfStoppedMachine(operation, plan) : end === 'empty';
  if (seen.services.length === 0) return undefined;
  // The services may be waiting for the repair of another node, and this machine is of no use to them.
  if (repair && !alive) return counts;
  return isEmpty && (await waitForRecovery(operation, plan, counts)) ? undefined : counts;
}

/** Also records the nodes that take over the node's services, so that those nodes get the secrets. */
async function cordonNode(operation: Operation, plan: RemovePlan, bucket: string): Promise<void> {
  const refs = await applyPlan(operation, drainSteps(plan).leave);
  const cordon: RefOf<'node-cordon'> | undefined = [...refs.values()].find((ref) => 'successors' in ref);
  if (cordon?.successors === undefined) return;
  await operation.mutate['services.moved'](
    { bucket, zone: plan.zone, at: new Date().toISOString(), successors: cordon.successors },
    `recording which nodes take over the services of ${plan.machine}`,
  );
}

/** Asks the user to confirm deleting pods that no controller will recreate, unless the removal is forced. */
async function confirmPodLoss(
  operation: Operation,
  { force, machine }: RemovePlan,
  { lost }: NodeDescription,
): Promise<void> {
  if (force || lost.length === 0) return;
  const choice = await operation.ask({
    id: 'lost-pods',
    text: `No controller will recreate ${lost.join(', ')} once ${machine} is removed. Delete them?`.slice(
      0,
      500,
    ),
    choices: ['delete', 'abort'],
    default: 'abort',
  });
  if (choice !== 'delete')
    throw createDeclinedFailure(`Deleting pods without a controller was declined: ${lost.join(', ')}`);
}

/** Number of instances that receive traffic, keyed by service name. */
export type ServiceInstanceCounts = Readonly<Record<string, number>>;

interface Place {
  readonly zone: string;
  readonly machine: string;
}

/** Counts the registered instances of each service, before those on the machine are deregistered. */
export async function countInstances(
  operation: Operation,
  { zone, machine }: Place,
  services: readonly string[],
): Promise<ServiceInstanceCounts> {
  if (services.length === 0) return {};
  const summary = `counting the instances of the services on ${machine}`;
  const found = await operation.read['services.look']({ services }, summary, zone);
  return Object.fromEntries(
    Object.entries(found).map(([service, { generations }]) => [
      service,
      generations.reduce((sum, { announced }) => sum + announced, 0),
    ]),
  );
}

const waitForCapacity = (
  operation: Operation,
  { zone }: Place,
  counts: ServiceInstanceCounts,
  giveUpMs: number,
) =>
  operation.waitOrThrow['services.routed'](
    { strength: counts },
    {
      what: `${Object.keys(counts).join(', ')} to be back at full capacity`,
      then: 'you are asked to wait, terminate the machine anyway, or abort',
      giveUpMs,
      zone,
    },
  );

/** Waits until the services have their previous instance counts. False if the user terminates the machine first. */
async function waitForRecovery(
  operation: Operation,
  place: Place,
  counts: ServiceInstanceCounts,
): Promise<boolean> {
  return waitOrAskToTerminateMachine(operation, place.machine, () =>
    waitForCapacity(operation, place, counts, 10 * MINUTE),
  );
}

/** Waits briefly for services to recover after the machine is deleted. Returns the reason if some have not. */
export async function recoveryProblem(
  operation: Operation,
  place: Place,
  counts: ServiceInstanceCounts,
): Promise<string | undefined> {
  try {
    await waitForCapacity(operation, place, counts, 3 * MINUTE);
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return reasonOf(error);
  }
}
