/** Ends a committed release. Afterwards the cluster holds only what the manifests describe. */
import type { DeploymentName } from '../../domain/applications/release.ts';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import { NotYet } from '../../domain/errors.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { lostNodes } from '../service/dead-machines.ts';
import { listInstancePods, setPodsDeregistered } from '../service/instance-pods.ts';
import { requireOutOfServices } from '../service/kubernetes-services.ts';
import { changeTrafficSplit } from '../service/traffic.ts';
import { bundledRef, CONCURRENT_REQUESTS, type ApplicationCluster } from './cluster.ts';
import { deploymentRef, listReplicaSets, replicaSetRef, templateHashOf } from './deployments.ts';
import { markerOf, markService } from './markers.ts';
import { deleteUnlessNeeded, deleteUnusedCopies, distinctObjects } from './pruning.ts';
import type { ReleasedDeployment, RunningRelease } from './running-release.ts';
import { readmitServices } from './withdrawn-objects.ts';
import { listNewPods } from './traffic.ts';
import { isTrial } from '../../domain/applications/deployment.ts';
import { whyObjectIsClaimed } from '../../domain/applications/deletion.ts';
import { mapWrites } from '../runtime/map-writes.ts';

const DELAY_MS = 500;

/** Returns the notes of an undo that has preceded a retry. */
export async function settleRelease(running: RunningRelease): Promise<readonly string[]> {
  const { cluster, release, bundle, deployments, snapshots } = running;
  const { deletions, isUnfinished } = release.live;
  const wanted = new Set(bundle.map((one) => objectKey(bundledRef(one))));
  const changed = deployments.filter(({ method }) => isUnfinished || method !== 'none');
  await mapWrites(changed, (one) => settleDeployment(running, one), CONCURRENT_REQUESTS);
  for (const one of release.removed)
    await removeService(cluster, one, !wanted.has(objectKey(deploymentRef(one))));
  await readmitServices(cluster, await deleteUnlessNeeded(cluster, deletions));
  await snapshots.discard('all');
  const record = await cluster.record();
  const deleted = new Set(deletions.map(objectKey));
  const formerCopies = release.formerObjects.filter(({ role }) => role === 'copy');
  // What a rollback leaves is still the application's, for a later release to delete.
  const dropsUnwanted = release.isComplete && !release.live.stays.length;
  const remaining = distinctObjects([...formerCopies, ...record.objects]).filter(
    (one) =>
      one.role === 'copy' || (dropsUnwanted ? wanted.has(objectKey(one)) : !deleted.has(objectKey(one))),
  );
  const isGone = release.isComplete && release.bundle === undefined;
  const notes = await cluster.notesOfUndo(release.operation);
  await cluster.writeRecord({
    bundle: isGone
      ? undefined
      : release.scope === 'application'
        ? (release.bundle ?? record.bundle)
        : record.bundle,
    objects: await deleteUnusedCopies(cluster, remaining),
    operations: [],
  });
  return notes;
}

async function settleDeployment(
  { cluster, release }: RunningRelease,
  { target }: ReleasedDeployment,
): Promise<void> {
  await markService(cluster, target);
  // Any remaining trial belongs to an earlier release that was kept or terminated.
  for (const set of (await listReplicaSets(cluster, target)).filter(isTrial)) {
    const hash = templateHashOf(set);
    const next = await listNewPods(cluster, { ...target, hash });
    await setPodsDeregistered(
      cluster.clients,
      next.filter(({ isWithdrawn }) => !isWithdrawn),
      release.operation,
    );
    requireOutOfServices(next);
    await cluster.api.remove({ ...replicaSetRef(target, hash), name: set.metadata.name });
  }
  await changeTrafficSplit(cluster.access, target.service, () => undefined);
}

/** @param deletes false if the Deployment stays in the manifests, though no longer as a service */
async function removeService(
  cluster: ApplicationCluster,
  name: DeploymentName,
  deletes: boolean,
): Promise<void> {
  await changeTrafficSplit(cluster.access, name.service, () => undefined);
  if (deletes) {
    // The pods of a Deployment that stays need its marker, without which they never pass their readiness gate.
    const live = await cluster.read(deploymentRef(name));
    if (live && whyObjectIsClaimed(live)) return;
    await cluster.api.remove(deploymentRef(name));
    for (const set of await listReplicaSets(cluster, name))
      await cluster.api.remove({ ...replicaSetRef(name, ''), name: set.metadata.name });
    const lost = await lostNodes(cluster.clients);
    const pods = await listInstancePods(cluster.clients, name.service);
    const left = pods.find(({ generation, node }) => generation === WHOLE_DEPLOYMENT && !lost.includes(node));
    if (left) throw new NotYet(`waiting until ${left.name} has terminated`, DELAY_MS);
  }
  await cluster.api.remove(markerOf(name.service));
}
