/** Opens the release of an application, and undoes all that it has changed. */
import { isJob } from '../../domain/applications/bundle.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { notReadyReason } from '../../domain/zone/kubernetes/readiness.ts';
import { isRunningToCompletion } from '../cloud/kubernetes/installer.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import { requireOutOfServices } from '../service/kubernetes-services.ts';
import { ApplicationCluster, type ApplicationAccess, type ApplicationRecord } from './cluster.ts';
import { replicaSetRef, type ReplicaSet } from './deployments.ts';
import { deleteUnlessNeeded, deleteUnusedCopies } from './pruning.ts';
import { isRestoredFirst, type Snapshot } from './snapshot.ts';
import { Snapshots } from './snapshots.ts';
import { goBack, type Versioned, listNewPods } from './traffic.ts';
import { lostNodes } from '../service/dead-machines.ts';
import { isTrial } from '../../domain/applications/deployment.ts';
import { retryRefusedPods } from './quota.ts';
import { replacePodsOfRelease } from './workloads.ts';
import { stayText, type Stay } from '../../domain/applications/way-back.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';

const DELAY_MS = 500;

export const applicationReleaseHandler = (
  access: ApplicationAccess,
): ResourceHandler<PlanOf<'application-release'>, RefOf<'application-release'>> => ({
  async describe({ application }, { owner, signal }) {
    const { operations } = await new ApplicationCluster(access, application, signal).record();
    return operations.includes(owner.operation)
      ? [{ ref: { id: application }, owned: true, attempt: 0, mismatch: [] }]
      : [];
  },

  /** Also creates the namespaces of the Deployments, which hooks may need. */
  async create({ application, deployments }, { owner, signal }) {
    const cluster = new ApplicationCluster(access, application, signal);
    for (const name of new Set(deployments.map(({ namespace }) => namespace)))
      await cluster.api.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }, name);
    const record = await cluster.record();
    await cluster.writeRecord({
      ...record,
      undone: undefined,
      operations: [...new Set([...record.operations, owner.operation])],
    });
    return { id: application };
  },

  async remove(_ref, plan, { owner, signal }) {
    if (!plan || !owner) return;
    const versions = plan.deployments.flatMap(({ hash, ...name }) =>
      hash === undefined ? [] : { ...name, hash },
    );
    await undoRelease(new ApplicationCluster(access, plan.application, signal), owner.operation, versions);
  },

  leftovers: 'with its parent',
});

async function undoRelease(
  cluster: ApplicationCluster,
  operation: string,
  versions: readonly Versioned[],
): Promise<void> {
  const snapshots = new Snapshots(cluster, operation);
  const saved = await snapshots.all();
  // What blocks one half may be among the objects of the other.
  const [first] = await Promise.allSettled([
    goBack(cluster, snapshots, saved, { operation, versions, sequence: Number.MAX_SAFE_INTEGER }),
  ]);
  await snapshots.restore(saved.filter((one) => !isRestoredFirst(one)));
  if (first.status === 'rejected') throw first.reason;
  const isBack = ({ ref }: Snapshot): boolean =>
    !snapshots.stays.some(({ label, keepsVersion }) => keepsVersion && label === objectLabel(ref));
  const stays = [...snapshots.stays, ...(await untilPodsAreBack(cluster, versions, saved.filter(isBack)))];
  const blocked = stays.filter(({ keepsVersion }) => keepsVersion);
  // The snapshots stay for another attempt, and the version that runs keeps its objects.
  if (blocked.length > 0)
    throw new ZonewrightError(
      'CloudRefused',
      `The new version still runs, and the other objects were put back. Kubernetes does not take back ${blocked.map(stayText).join('; ')}`,
    );
  const undeleted = await deleteCreatedObjects(cluster, saved);
  await cluster.addNotesOfUndo(
    operation,
    [...stays, ...undeleted].map((one) => `Not put back: ${stayText(one)}`),
  );
  await snapshots.discard('own');
  const record = await cluster.record();
  await cluster.writeRecord({ ...record, operations: record.operations.filter((one) => one !== operation) });
}

/** Returns what cannot come back. */
async function untilPodsAreBack(
  cluster: ApplicationCluster,
  versions: readonly Versioned[],
  saved: readonly Snapshot[],
): Promise<Stay[]> {
  const waiting = [] as string[];
  const stays = [] as Stay[];
  for (const one of saved) {
    const { awaited, stay } = await replacePodsOfRelease(cluster, one);
    if (awaited !== undefined) waiting.push(`${objectLabel(one.ref)} has its earlier pods back: ${awaited}`);
    if (stay) stays.push(stay);
  }
  for (const version of versions) await removeVersion(cluster, version, saved);
  if (waiting.length > 0) throw new NotYet(`waiting until ${waiting[0]}`, DELAY_MS);
  return stays;
}

/** Returns the objects whose deletion the API server refuses. */
async function deleteCreatedObjects(
  cluster: ApplicationCluster,
  saved: readonly Snapshot[],
): Promise<Stay[]> {
  const record = await cluster.record();
  const refused = [] as Stay[];
  // A migration that is still running may need what the release has created. The next release deletes those objects.
  const mustStay = (await hasRunningJob(cluster, record))
    ? ({ ref }: Snapshot) => !['Deployment', 'Service'].includes(ref.kind)
    : () => false;
  const created = saved
    .filter((one) => one.before === undefined && !mustStay(one))
    .map(({ ref }) => ({ ...ref, namespace: ref.namespace ?? '' }));
  const spared = await deleteUnlessNeeded(
    cluster,
    created,
    saved.map(({ ref }) => ref),
    refused,
  );
  const deleted = new Set(created.filter((ref) => !spared.includes(ref)).map(objectKey));
  const objects = await deleteUnusedCopies(
    cluster,
    record.objects.filter((one) => !deleted.has(objectKey(one))),
  );
  await cluster.writeRecord({ ...record, objects });
  return refused;
}

/** Deletes a trial, or waits until Kubernetes has replaced the pods that the Deployment had adopted. */
async function removeVersion(
  cluster: ApplicationCluster,
  version: Versioned,
  saved: readonly Snapshot[],
): Promise<void> {
  const ref = replicaSetRef(version, version.hash);
  const set = await cluster.read<ReplicaSet>(ref);
  if (set === undefined) return;
  const snapshot = saved.find(
    (one) =>
      one.ref.kind === 'Deployment' &&
      one.ref.name === version.name &&
      one.ref.namespace === version.namespace,
  );
  if (isTrial(set) || (snapshot && snapshot.before === undefined)) {
    requireOutOfServices((await listNewPods(cluster, version)).filter(({ isWithdrawn }) => isWithdrawn));
    if (!isTrial(set) && snapshot) await cluster.api.remove(snapshot.ref);
    await cluster.api.remove(ref);
    return;
  }
  // A Deployment that was unhealthy before the release may never finish its rollback, so do not wait.
  if (snapshot === undefined || notReadyReason(snapshot.ref, snapshot.before) !== undefined) return;
  await retryRefusedPods(cluster, version);
  const live = await cluster.read(snapshot.ref);
  const problem =
    set.spec.replicas > 0
      ? `${set.spec.replicas} new pods are still running`
      : notReadyReason(snapshot.ref, live);
  // Kubernetes needs minutes to replace the pods of a dead node.
  if (problem !== undefined && (set.spec.replicas > 0 || (await lostNodes(cluster.clients)).length === 0))
    throw new NotYet(
      `waiting until Deployment "${version.name}" has its earlier pods back: ${problem}`,
      DELAY_MS,
    );
}

async function hasRunningJob(cluster: ApplicationCluster, { objects }: ApplicationRecord): Promise<boolean> {
  for (const job of objects.filter(isJob)) if (await isRunningToCompletion(cluster.api, job)) return true;
  return false;
}
