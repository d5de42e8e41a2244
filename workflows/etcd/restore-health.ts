import { patched } from '@temporalio/workflow';
import { isHost } from '../../domain/hosts.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { nodeAdmission } from '../../domain/resources/node-admission.ts';
import { admissionStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { RestorePlan } from '../../domain/zone/operations/restore.ts';
import type { Operation } from '../runtime/operation.ts';
import { catchUp } from '../manifest/catch-up.ts';
import { partsOfSteps } from '../manifest/resources.ts';

interface Restored {
  /** Of the fresh director. */
  readonly instanceId: string;
  readonly mark: string | undefined;
  readonly seed: () => Promise<void>;
}

/** Real answers, from etcd up to a pod, by the way that everybody takes. */
export async function zoneWorks(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  { machine, snapshot, hash }: RestorePlan,
  { instanceId, mark, seed }: Restored,
) {
  const restored = {
    ...(snapshot.nonce === undefined ? {} : { nonce: snapshot.nonce }),
    servers: [machine.privateIp],
    ...(mark === undefined ? {} : { mark }),
  };
  const found = await operation.waitFor('etcd.restored', restored, {
    what: 'the restored etcd to hold what it must',
    zone,
  });
  await operation.waitFor(
    'etcd.health',
    { members: 1 },
    { what: 'the restored etcd to take and give back a value', zone },
  );
  await seed();
  await operation.waitFor('apiserver.ready', {}, { what: 'the API server to be ready', zone });
  await operation.waitFor(
    'components.ready',
    { instanceId },
    { what: 'controller-manager and scheduler', zone },
  );
  await workersJoinAgain(operation, { zone, bucket });
  const probe = { name: `restore-${hash.slice(0, 8)}` };
  await operation.waitFor('pod.answers', probe, { what: 'a pod to answer', zone });
  await operation.act('pod.remove', probe, 'removing the pod that answered', zone);
  return found;
}

/*
 * Workers of a zone whose etcd was brought back: it knows those of its own time. Who left since is forgotten, with the
 * pods that nobody else would give up; who joined since registers anew, which kubelets do at boot only.
 */

interface Place {
  readonly zone: string;
  readonly bucket: string;
}

interface Worker {
  readonly machine: string;
  readonly instanceId: string;
}

/** One that is off is not waited for: among hundreds one always is. */
async function workersJoinAgain(operation: Operation, place: Place): Promise<void> {
  const { zone } = place;
  const workers = await workersOf(operation, place);
  const known = await operation.look('nodes.list', {}, 'reading which nodes the restored etcd knows', zone);
  const own = idsOf(workers);
  const others = known.filter((id) => /^i-[0-9a-f]+$/.test(id) && !own.includes(id));
  const { gone, stopped } = await operation.look(
    'instances.off',
    { instanceIds: [...own, ...others] },
    'looking which of their machines are off',
  );
  await catchUp(operation, zone, 'forget', {
    step: 'nodes/gone',
    kind: 'node',
    summary: 'forgetting the nodes that have left since',
    // One whose machine is still there may be somebody's who has yet to say so.
    plans: others
      .filter((id) => gone.includes(id) || isHost(id))
      .map((instanceId) => ({ node: nodeName({ instanceId, role: 'worker' }), instanceId })),
  });
  const on = workers.filter(({ instanceId }) => !gone.includes(instanceId) && !stopped.includes(instanceId));
  const unknown = on.filter(({ instanceId }) => !known.includes(instanceId));
  await register(operation, zone, on, unknown);
  await admit(operation, place, patched('restore-admits-all') ? on : unknown);
}

const idsOf = (workers: readonly Worker[]): string[] => workers.map(({ instanceId }) => instanceId);

async function workersOf(operation: Operation, place: Place): Promise<Worker[]> {
  const name = { bucket: place.bucket, key: manifestKey(place.zone) };
  const found = await operation.look('manifest.workers', name, 'reading its workers');
  return Object.entries(found).map(([machine, instanceId]) => ({ machine, instanceId }));
}

async function register(
  operation: Operation,
  zone: string,
  all: readonly Worker[],
  unknown: readonly Worker[],
): Promise<void> {
  const instanceIds = idsOf(unknown).filter((id) => !isHost(id));
  if (instanceIds.length > 0)
    await operation.act(
      'instances.reboot',
      { instanceIds },
      'rebooting workers that have joined since, so that they register',
    );
  const hosts = unknown.filter(({ instanceId }) => isHost(instanceId)).map(({ machine }) => machine);
  const what = `all nodes to be ready${hosts.length === 0 ? '' : `: restart the kubelet of ${hosts.join(', ')}`}`;
  await operation.waitFor(
    'nodes.ready',
    { instanceIds: idsOf(all) },
    { what, zone, summary: 'waiting for all nodes' },
  );
}

/**
 * As the manifest says; one whose join was stopped before that is not. Also those that etcd knows: one may have registered by
 * itself a moment ago, have been joining when the backup was made, or have been labelled since.
 */
async function admit(operation: Operation, place: Place, workers: readonly Worker[]): Promise<void> {
  const steps = workers.map(({ machine }) => admissionStep(machine));
  const parts = await partsOfSteps(operation, place, steps, 'reading how they were admitted');
  await catchUp(operation, place.zone, 'add', {
    step: 'nodes/joined',
    kind: 'node-admission',
    summary: 'letting all nodes take work, with the labels that they have now',
    plans: parts.map(({ plan }) => nodeAdmission.plan.parse(plan)),
  });
}
