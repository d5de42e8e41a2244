/** Finds and deletes the objects that an application no longer needs, by the rule in `domain/applications/deletion.ts`. */
import pMap from 'p-map';
import { applyRank, isNeverDeleted, type BundledObject } from '../../domain/applications/bundle.ts';
import { namesReleaseSecret, staysWithVolume } from '../../domain/applications/charts.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { isolates, mapAt, referencesOf, selects } from '../../domain/applications/references.ts';
import type { LivePlan, ReleaseRequest } from '../../domain/applications/release.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { isBorderRole, sharingKey } from '../../domain/store/migrations/stateful-set-services.ts';
import { bundledRef, CONCURRENT_REQUESTS, type ApplicationCluster } from './cluster.ts';
import {
  KINDS_WITH_NEEDS,
  placeOf,
  placeOfObject,
  podsCannotStartWithout,
  remainingObjects,
  sparedObjects,
  whyObjectIsClaimed,
} from '../../domain/applications/deletion.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { deploymentRef } from './deployments.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import type { Stay } from '../../domain/applications/way-back.ts';
import { refusalOf } from './refused-fields.ts';

export const listedObject = (one: BundledObject): ListedObject => ({
  ...bundledRef(one),
  digest: one.digest,
  ...(one.role === 'copy' ? { role: 'copy' } : isNeverDeleted(one.content) && { keep: true }),
});

/** Of objects with the same key, keeps the last. */
export const distinctObjects = (objects: readonly ListedObject[]): ListedObject[] => [
  ...new Map(objects.map((one) => [objectKey(one), one])).values(),
];

type Ref = Parameters<typeof objectKey>[0];

const keyInAnyNamespace = (ref: Ref): string => objectKey({ ...ref, namespace: '' });

interface Candidate<T extends Ref> {
  readonly ref: T;
  readonly live: KubernetesObject;
  /** Why it stays. */
  readonly reason?: string | undefined;
}

/** Leaves out the objects that are gone, and those that `wanted` or another application lists. */
async function readUnlisted<T extends Ref>(
  cluster: ApplicationCluster,
  refs: readonly T[],
  wanted: readonly Ref[] = [],
): Promise<Candidate<T>[]> {
  if (refs.length === 0) return [];
  const listed = [...(await cluster.objectsOfOtherApplications()), ...wanted];
  const keys = new Set(listed.map(objectKey));
  const names = new Set(listed.map(keyInAnyNamespace));
  const read = async (ref: T): Promise<Candidate<T>[]> => {
    const live = keys.has(objectKey(ref)) ? undefined : await cluster.read(ref);
    if (live === undefined) return [];
    // A cluster-scoped object is the same, whichever namespace it is listed under.
    return live.metadata.namespace === undefined && names.has(keyInAnyNamespace(ref)) ? [] : [{ ref, live }];
  };
  return (await pMap(refs, read, CONCURRENT_REQUESTS)).flat();
}

interface Future {
  /** Objects that have yet to replace the live ones. */
  readonly written?: readonly KubernetesObject[];
  /** Services that lose their numbered instances and the trials of earlier releases. */
  readonly services?: ReadonlySet<unknown>;
  /** Workloads whose present pods are about to stop. */
  readonly rolling?: readonly Parameters<typeof placeOf>[0][];
}

async function withReasonsToStay<T extends Ref>(
  cluster: ApplicationCluster,
  candidates: readonly Candidate<T>[],
  { written = [], rolling = [], services }: Future,
): Promise<Candidate<T>[]> {
  const objects = candidates.map(({ live }) => live);
  // Of the cluster-scoped kinds, pods need only a PriorityClass.
  const namespaces = objects.flatMap(({ kind, metadata }) =>
    kind === 'PriorityClass' ? [undefined] : (metadata.namespace ?? []),
  );
  const types = [...new Set(namespaces)].flatMap((namespace) =>
    Object.entries(KINDS_WITH_NEEDS).flatMap(([apiVersion, kinds]) =>
      kinds.map((kind) => ({ apiVersion, kind, namespace })),
    ),
  );
  // A ReplicaSet stands for its pods, of which there can be thousands.
  const live = await pMap(
    types,
    (type) => cluster.list(type, type.kind === 'Pod' ? '!pod-template-hash' : ''),
    CONCURRENT_REQUESTS,
  );
  const ofServices = live.flat().filter((one) => services?.has(mapAt(one, 'metadata.labels')[SERVICE_LABEL]));
  const going = new Set([...objects, ...written, ...ofServices].map(placeOfObject));
  const spared = sparedObjects(objects, [
    ...written,
    ...remainingObjects(live.flat(), going, new Set(rolling.map(placeOf))),
  ]);
  return candidates.map((one) => ({ ...one, reason: spared.get(one.live) }));
}

/**
 * Deletes those of the objects that nothing needs by now, and returns the others.
 *
 * @param refused collects the deletions that the API server refuses. Default: such a refusal is thrown.
 */
export async function deleteUnlessNeeded<T extends Ref>(
  cluster: ApplicationCluster,
  refs: readonly T[],
  rolling: Future['rolling'] = [],
  refused?: Stay[],
): Promise<T[]> {
  const judged = await withReasonsToStay(cluster, await readUnlisted(cluster, refs), {
    rolling: [...rolling, ...refs],
  });
  const left = judged.flatMap(({ ref, reason }) => (reason === undefined ? [] : ref));
  for (const { ref } of judged.toSorted((a, b) => applyRank(b.ref) - applyRank(a.ref))) {
    if (left.includes(ref)) continue;
    const removal = cluster.api.remove(ref);
    const reason = refused ? await refusalOf(ref.kind, removal) : void (await removal);
    if (reason === undefined) continue;
    refused?.push({ label: objectLabel(ref), reason });
    left.push(ref);
  }
  return left;
}

/** @param replaced Deployments whose service has moved to a different Deployment */
export async function planDeletions(
  cluster: ApplicationCluster,
  request: ReleaseRequest,
  bundle: readonly BundledObject[],
  replaced: readonly ListedObject[],
): Promise<Required<Pick<LivePlan, 'deletions' | 'kept' | 'spared' | 'refusals'>>> {
  const { isComplete, isRollback, removed, formerObjects, sharedObjects = [], deployments } = request;
  const { objects: recorded } = await cluster.record();
  const roles = formerObjects.filter(isBorderRole);
  const former = isComplete ? [...formerObjects, ...recorded] : removed.flatMap(({ objects }) => objects);
  const ofRemoved: ListedObject[] = removed.map((one) => ({ ...deploymentRef(one), digest: '' }));
  const refs = distinctObjects([...roles, ...former, ...replaced, ...ofRemoved]).filter(
    (one) => one.role !== 'copy' && !sharedObjects.includes(sharingKey(one)),
  );
  const services = new Set(deployments.map(({ service }) => service));
  const unlisted = await readUnlisted(cluster, refs, bundle.map(bundledRef));
  const written = bundle.map(({ content, namespace }) => ({
    ...content,
    metadata: { ...content.metadata, namespace },
  }));
  const kept = unlisted.flatMap(({ ref }) => (ref.keep ? ref : []));
  const byNeeds = withSecretsOfVolumes(
    await withReasonsToStay(
      cluster,
      unlisted.filter(({ ref }) => !ref.keep),
      { written, services: new Set([...services, ...removed.map(({ service }) => service)]) },
    ),
    recorded.some(namesReleaseSecret) ? kept : [],
  );
  const left = unlisted.flatMap(({ ref, live }) => (ref.keep ? live : []));
  const judged = withPoliciesOf(byNeeds, left, written);
  return {
    deletions: judged.flatMap(({ ref, reason }) => (reason || ofRemoved.includes(ref) ? [] : ref)),
    kept: kept.map(objectLabel),
    spared: judged.flatMap(({ ref, reason }) => (reason ? { label: objectLabel(ref), reason } : [])),
    refusals: isRollback
      ? []
      : refusalsOfPartialFile(
          judged,
          written.filter((one) => !hookOf(one)),
        ),
  };
}

/**
 * A database that stays must not lose its protection. A policy that also applies to the manifests' pods was dropped on purpose.
 *
 * @param left the objects that stay, although the manifests no longer have them
 */
function withPoliciesOf(
  judged: readonly Candidate<ListedObject>[],
  left: readonly KubernetesObject[],
  written: readonly KubernetesObject[],
): Candidate<ListedObject>[] {
  return judged.map((one) => {
    const workload = left.find((other) => isolates(one.live, other));
    return workload === undefined || written.some((other) => isolates(one.live, other))
      ? one
      : { ...one, reason: `it protects ${workload.kind} "${workload.metadata.name}", which stays` };
  });
}

/** @param kept the objects of a chart that stay because they may hold data */
const withSecretsOfVolumes = (
  judged: readonly Candidate<ListedObject>[],
  kept: readonly ListedObject[],
): Candidate<ListedObject>[] =>
  judged.map((one) =>
    one.reason === undefined && staysWithVolume(one.ref, kept)
      ? { ...one, reason: 'the data in a volume that stays may need it' }
      : one,
  );

/**
 * A file that lacks what its own pods need is most likely one file of a folder. That may be meant if the cluster keeps the
 * object, unless the pods lose their Service too.
 */
function refusalsOfPartialFile(
  judged: readonly Candidate<Ref>[],
  written: readonly KubernetesObject[],
): LivePlan['refusals'] {
  const isServiceOf = (workload: KubernetesObject, one: KubernetesObject): boolean =>
    one.kind === 'Service' && selects(one, workload);
  const losesService = (workload: KubernetesObject): boolean =>
    judged.some(({ live, reason }) => !reason && isServiceOf(workload, live)) &&
    !written.some((one) => isServiceOf(workload, one));
  return judged.flatMap(({ ref, live }) => {
    const workload = written.find((one) => podsCannotStartWithout(live, one));
    if (workload === undefined || (whyObjectIsClaimed(live) && !losesService(workload))) return [];
    const reason = `the manifests no longer have it, but their ${workload.kind} "${workload.metadata.name}" needs it. A release deletes what its manifests lack: to release only a part, give all the manifests and "--only SERVICE". To manage this object elsewhere, annotate it helm.sh/resource-policy=keep with kubectl, and remove only it from the manifests`;
    return { key: objectKey(ref), label: objectLabel(ref), reason };
  });
}

/**
 * Deletes the versioned ConfigMaps and Secrets that no pod template references. The templates of old ReplicaSets count too,
 * so that `kubectl rollout undo` works.
 *
 * @returns the remaining objects
 */
export async function deleteUnusedCopies(
  cluster: ApplicationCluster,
  objects: readonly ListedObject[],
): Promise<ListedObject[]> {
  const copies = objects.filter(({ role }) => role === 'copy');
  const used = new Set<string>();
  for (const namespace of new Set(copies.map((one) => one.namespace)))
    for (const kind of ['Deployment', 'ReplicaSet', 'StatefulSet'])
      for (const workload of await cluster.list({ apiVersion: 'apps/v1', kind, namespace }))
        for (const reference of referencesOf(workload)) used.add(`${namespace} ${reference}`);
  const unused = new Set(
    copies.filter(({ namespace, kind, name }) => !used.has(`${namespace} ${kind} ${name}`)),
  );
  for (const one of await deleteUnlessNeeded(cluster, [...unused], [], [])) unused.delete(one);
  return objects.filter((one) => !unused.has(one));
}
