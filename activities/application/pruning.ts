/** Finds the objects that an application no longer needs, and that no other application or service uses. */
import pMap from 'p-map';
import { isNeverDeleted, type BundledObject } from '../../domain/applications/bundle.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { referencesOf } from '../../domain/applications/references.ts';
import type { LivePlan, ReleaseRequest } from '../../domain/applications/release.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { borderRoleObjects, statefulSetServicesUsing } from '../compat/stateful-set-manifests/conversion.ts';
import { bundledRef, CONCURRENT_REQUESTS, type ApplicationCluster } from './cluster.ts';

export const listedObject = (one: BundledObject): ListedObject => ({
  ...bundledRef(one),
  digest: one.digest,
  ...(one.role === 'copy' ? { role: 'copy' } : isNeverDeleted(one.content) && { keep: true }),
});

/** Of objects with the same key, keeps the last. */
export const distinctObjects = (objects: readonly ListedObject[]): ListedObject[] => [
  ...new Map(objects.map((one) => [objectKey(one), one])).values(),
];

const keyInAnyNamespace = (ref: Parameters<typeof objectKey>[0]): string =>
  objectKey({ ...ref, namespace: '' });

/** @param replaced Deployments whose service has moved to a different Deployment */
export async function planDeletions(
  cluster: ApplicationCluster,
  { isComplete, removed, formerObjects, deployments }: ReleaseRequest,
  bundle: readonly BundledObject[],
  replaced: readonly ListedObject[],
): Promise<Pick<LivePlan, 'deletions' | 'kept'>> {
  const [record, ofOthers] = await Promise.all([cluster.record(), cluster.objectsOfOtherApplications()]);
  const needed = [...ofOthers, ...bundle.map(bundledRef)];
  const [keys, names] = [new Set(needed.map(objectKey)), new Set(needed.map(keyInAnyNamespace))];
  const roles =
    formerObjects.length === 0 ? [] : deployments.flatMap(({ namespace }) => borderRoleObjects(namespace));
  const former = isComplete
    ? [...formerObjects, ...record.objects]
    : removed.flatMap(({ objects }) => objects);
  const candidates = distinctObjects([...roles, ...former, ...replaced]).filter(
    (one) => one.role !== 'copy' && !keys.has(objectKey(one)),
  );
  const services = new Set(deployments.map(({ service }) => service));
  const isUnneeded = async (one: ListedObject): Promise<ListedObject[]> => {
    const live = await cluster.read(one);
    if (live === undefined || statefulSetServicesUsing(live).some((service) => !services.has(service)))
      return [];
    // A cluster-scoped object is the same, whichever namespace it is listed under.
    return live.metadata.namespace === undefined && names.has(keyInAnyNamespace(one)) ? [] : [one];
  };
  const unneeded = (await pMap(candidates, isUnneeded, CONCURRENT_REQUESTS)).flat();
  return {
    deletions: unneeded.filter(({ keep }) => !keep),
    kept: unneeded.filter(({ keep }) => keep).map(objectLabel),
  };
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
  const ofOthers = new Set((await cluster.objectsOfOtherApplications()).map(objectKey));
  const own = [...unused].filter((one) => !ofOthers.has(objectKey(one)));
  await pMap(own, (one) => cluster.api.remove(one), CONCURRENT_REQUESTS);
  return objects.filter((one) => !unused.has(one));
}
