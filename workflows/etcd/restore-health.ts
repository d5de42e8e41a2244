/** Health checks after an etcd restore, and the reconciliation of the restored cluster's nodes with the manifest. */
import { isExternalHostId } from '../../domain/hosts.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { nodeAdmission } from '../../domain/resources/node-admission.ts';
import { nodeAdmissionStepId } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { RestorePlan } from '../../domain/plans/etcd/restore.ts';
import { checkDirectorHealth } from '../shared/machine-health.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyMissedChangesToEtcd } from '../shared/catch-up.ts';
import { readManifestEntries } from '../shared/resources.ts';
import { readRecordedServices } from '../shared/services.ts';
import { catchUpWithRotation } from './restore-keys.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { failureType } from '../runtime/failure-types.ts';

interface Restored {
  /** The new director. */
  readonly instanceId: string;
  readonly mark: string | undefined;
  /** Whether the old etcd responded. */
  readonly isEtcdUp: boolean;
  readonly seed: () => Promise<void>;
}

/** Checks the zone with real requests, from etcd up to a test pod, over the paths that ordinary clients use. */
export async function verifyRestoredZone(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  plan: RestorePlan,
  { instanceId, mark, seed, isEtcdUp }: Restored,
) {
  const { machine, snapshot, hash } = plan;
  const restored = {
    ...(snapshot.nonce === undefined ? {} : { nonce: snapshot.nonce }),
    servers: [machine.privateIp],
    instanceId,
    ...(mark === undefined ? {} : { mark }),
  };
  const found = await operation.waitFor['etcd.restored'](restored, {
    what: 'the restored etcd to contain the expected data',
    zone,
  });
  const director = { name: machine.name };
  await checkDirectorHealth(operation, director, 1, (check) => check === 'etcd');
  if (!isEtcdUp)
    operation.guardRollback(
      async () => 'The rollback would delete the restored etcd, but the old one was not responding',
    );
  await seed();
  await checkDirectorHealth(operation, director, 1, (check) => check !== 'etcd');
  await operation.waitFor['components.ready'](
    { instanceId },
    { what: 'controller-manager and scheduler', zone },
  );
  const { down, isAnyReady } = await reconcileWorkers(operation, { zone, bucket });
  await catchUpWithRotation(operation, plan);
  // No worker node can be replaced before the restore has ended.
  if (!isAnyReady) return { ...found, down };
  const probe = { name: `restore-${hash.slice(0, 8)}` };
  await operation.skippable('a test pod', () =>
    operation.waitFor['pod.answers'](probe, { what: 'a pod to answer', zone }),
  );
  await operation.mutate['pod.remove'](probe, 'deleting the test pod', zone);
  return { ...found, down };
}

interface Place {
  readonly zone: string;
  readonly bucket: string;
}

interface Worker {
  readonly machine: string;
  readonly instanceId: string;
}

/**
 * Brings the Node objects in a restored etcd, which date from the backup, in line with the zone's current worker nodes.
 * Nodes removed since the backup are deleted, which releases their pods. Workers that joined since are rebooted, because a
 * kubelet registers only at startup. Stopped machines are not waited for: a large zone nearly always has a stopped machine.
 *
 * @returns the worker nodes that are stopped or did not become ready
 */
async function reconcileWorkers(
  operation: Operation,
  place: Place,
): Promise<{ readonly down: string[]; readonly isAnyReady: boolean }> {
  const { zone } = place;
  const workers = await workersOf(operation, place);
  const known = await operation.read['nodes.list']({}, 'listing the nodes in the restored etcd', zone);
  const own = idsOf(workers);
  const others = known.filter((id) => /^i-[0-9a-f]+$/.test(id) && !own.includes(id));
  const { gone, stopped } = await operation.read['instances.off'](
    { instanceIds: [...own, ...others] },
    'checking which EC2 instances are stopped or terminated',
  );
  await applyMissedChangesToEtcd(operation, zone, 'forget', {
    step: 'nodes/gone',
    kind: 'node',
    summary: 'deleting the nodes that were removed since the backup',
    // A node whose instance still exists may belong to a join that is not in the manifest yet.
    plans: others
      .filter((id) => gone.includes(id) || isExternalHostId(id))
      .map((instanceId) => ({ node: nodeName({ instanceId, role: 'worker' }), instanceId })),
  });
  const running = workers.filter(
    ({ instanceId }) => !gone.includes(instanceId) && !stopped.includes(instanceId),
  );
  const unknown = running.filter(({ instanceId }) => !known.includes(instanceId));
  const ready =
    (await operation.skippable('the worker nodes', () => register(operation, zone, running, unknown))) ?? [];
  await admit(operation, place, ready);
  if (unknown.length > 0) await placeServices(operation, place);
  const down = workers.filter((worker) => !ready.includes(worker)).map(({ machine }) => machine);
  return { down, isAnyReady: ready.length > 0 };
}

/** A node that joined since the backup registers without the labels that let the pods of services run on it. */
async function placeServices(operation: Operation, { zone, bucket }: Place): Promise<void> {
  const services = await operation.read['services.names']({ bucket, zone }, 'listing the services');
  const recorded = await readRecordedServices(operation, { bucket, zone }, services);
  await applyMissedChangesToEtcd(operation, zone, 'add', {
    step: 'nodes/placements',
    kind: 'service-placement',
    summary: 'labelling the nodes that services are placed on',
    plans: Object.entries(recorded).flatMap(([service, { placement }]) =>
      placement ? { service, placement } : [],
    ),
  });
}

const idsOf = (workers: readonly Worker[]): string[] => workers.map(({ instanceId }) => instanceId);

async function workersOf(operation: Operation, place: Place): Promise<Worker[]> {
  const name = { bucket: place.bucket, key: manifestKey(place.zone) };
  const found = await operation.read['manifest.workers'](name, 'listing the worker nodes');
  return Object.entries(found).map(([machine, instanceId]) => ({ machine, instanceId }));
}

/** Returns the worker nodes that are ready. */
async function register(
  operation: Operation,
  zone: string,
  all: readonly Worker[],
  unknown: readonly Worker[],
): Promise<readonly Worker[]> {
  const instanceIds = idsOf(unknown).filter((id) => !isExternalHostId(id));
  if (instanceIds.length > 0)
    await operation.mutate['instances.reboot'](
      { instanceIds },
      'rebooting the worker nodes that joined since the backup, so that they register',
    );
  const hosts = unknown
    .filter(({ instanceId }) => isExternalHostId(instanceId))
    .map(({ machine }) => machine);
  const what = `all nodes to be ready${hosts.length === 0 ? '' : `: restart the kubelet of ${hosts.join(', ')}`}`;
  const nodes = { instanceIds: idsOf(all) };
  const options = { what, zone, summary: 'waiting for all nodes' };
  if (hosts.length > 0) return operation.waitFor['nodes.ready'](nodes, options).then(() => all);
  const giveUpMs = unknown.length > 0 ? REBOOT_MS : RECONNECT_MS;
  const then = 'the restore continues with the nodes that are ready';
  return operation.askOnFailure(what, async () => {
    try {
      await operation.waitOrThrow['nodes.ready'](nodes, { ...options, giveUpMs, then });
      return all;
    } catch (error) {
      // The border names the late instances only in the message.
      const ready = all.filter(({ instanceId }) => !reasonOf(error).includes(`${instanceId}:`));
      if (failureType(error) !== 'GaveUp' || ready.length === 0 || ready.length === all.length) throw error;
      return ready;
    }
  });
}

/** How long a kubelet gets to reach the new API server, and how long if its machine is rebooted first. */
const RECONNECT_MS = MINUTE;
const REBOOT_MS = 10 * MINUTE;

/**
 * Sets each worker node's labels and removes its startup taint, as recorded in the zone manifest. Nodes that the restored
 * etcd already has need this too: they might have just registered, been joining during the backup, or been relabelled.
 */
async function admit(operation: Operation, place: Place, workers: readonly Worker[]): Promise<void> {
  const steps = workers.map(({ machine }) => nodeAdmissionStepId(machine));
  const parts = await readManifestEntries(operation, place, steps, 'reading the labels of the nodes');
  await applyMissedChangesToEtcd(operation, place.zone, 'add', {
    step: 'nodes/joined',
    kind: 'node-admission',
    summary: 'making all nodes schedulable, with their current labels',
    plans: parts.map(({ plan }) => nodeAdmission.plan.parse(plan)),
  });
}
