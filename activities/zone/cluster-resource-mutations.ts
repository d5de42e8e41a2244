import type { V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { truncate } from '../../domain/text/truncate.ts';
import { NotYet } from '../../domain/errors.ts';
import { RECREATABLE_ANNOTATION } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { listVolumesWithRecreatableData } from '../cloud/kubernetes/persistent-volumes.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import type { NoInput } from '../iam/account-queries.ts';

const DELAY_MS = 2_000;
/** Annotation that names a volume's provisioner, which deletes the volume along with its claim. */
const PROVISIONED = 'pv.kubernetes.io/provisioned-by';
/** Name of the ResourceQuota that stops StatefulSets from recreating deleted claims. */
const QUOTA = 'zonewright-no-claims';

type Cluster = ReturnType<typeof connectKubernetes>;

export const clusterResourceMutations = (access: KubernetesAccess) => ({
  /**
   * Makes the cluster's controllers delete the AWS resources they created, which are not in the zone manifest:
   * load balancers, and volumes that a user has marked as recreatable. Waits until they are gone.
   */
  'cluster.released': asActivity(
    "delete the cluster's load balancers and volumes",
    async (_input: NoInput) => {
      const cluster = connectKubernetes(access, Context.current().cancellationSignal);
      const left = [...(await releaseLoadBalancers(cluster)), ...(await releaseVolumes(cluster))];
      if (left.length === 0) return;
      throw new NotYet(`waiting until the cluster has deleted ${truncate(left.join(', '), 1_000)}`, DELAY_MS);
    },
  ),
});

async function releaseLoadBalancers({ core }: Cluster): Promise<string[]> {
  const { items } = await core.listServiceForAllNamespaces();
  const balanced = items.filter(({ spec }) => spec?.type === 'LoadBalancer');
  for (const { metadata: { name = '', namespace = '', deletionTimestamp } = {} } of balanced)
    if (deletionTimestamp === undefined)
      await undefinedIf404(core.deleteNamespacedService({ name, namespace }));
  return balanced.map(({ metadata, status }) => {
    const [at] = status?.loadBalancer?.ingress ?? [];
    const where = at?.hostname ?? at?.ip;
    return `the load balancer of ${metadata?.namespace}/${metadata?.name}${where === undefined ? '' : ` (${where})`}`;
  });
}

const isDeletedWithClaim = ({ metadata, spec }: V1PersistentVolume): boolean =>
  spec?.persistentVolumeReclaimPolicy === 'Delete' && metadata?.annotations?.[PROVISIONED] !== undefined;

async function releaseVolumes(cluster: Cluster): Promise<string[]> {
  const { core } = cluster;
  const volumes = (await listVolumesWithRecreatableData(core)).filter(isDeletedWithClaim);
  // Copy the annotation to the volume, which outlives its claim until it has been detached and deleted.
  const body = { metadata: { annotations: { [RECREATABLE_ANNOTATION]: 'true' } } };
  for (const { metadata: { name = '', annotations = {} } = {} } of volumes)
    if (annotations[RECREATABLE_ANNOTATION] !== 'true')
      await undefinedIf404(core.patchPersistentVolume({ name, body }));
  const claims = volumes.flatMap(({ spec }) => spec?.claimRef ?? []);
  const namespaces = Map.groupBy(claims, ({ namespace = '' }) => namespace);
  for (const [namespace, claimed] of namespaces) {
    // Until the quota is enforced, deleted claims would be recreated.
    if (!(await forbidNewClaims(cluster, namespace))) continue;
    const names = claimed.map(({ name = '' }) => name);
    for (const name of names)
      await undefinedIf404(core.deleteNamespacedPersistentVolumeClaim({ name, namespace }));
    // A claim is not deleted while a pod uses it. A replacement pod cannot be scheduled without the claim.
    const { items } = await core.listNamespacedPod({ namespace });
    for (const pod of items.filter((one) => uses(one, names)))
      await undefinedIf404(core.deleteNamespacedPod({ name: pod.metadata?.name ?? '', namespace }));
  }
  return volumes.map(({ metadata, spec }) => {
    const id = spec?.csi?.volumeHandle ?? spec?.awsElasticBlockStore?.volumeID;
    return `volume ${metadata?.name}${id === undefined ? '' : ` (${id})`}`;
  });
}

const uses = ({ metadata, spec }: V1Pod, claims: readonly string[]): boolean =>
  metadata?.deletionTimestamp === undefined &&
  spec?.nodeName !== undefined &&
  spec.volumes?.some(({ persistentVolumeClaim: claim }) => claim && claims.includes(claim.claimName)) ===
    true;

/** Creates a quota that forbids new volume claims in the namespace. Returns true once it is enforced. */
async function forbidNewClaims({ core }: Cluster, namespace: string): Promise<boolean> {
  const quota = await undefinedIf404(core.readNamespacedResourceQuota({ name: QUOTA, namespace }));
  if (quota !== undefined) return quota.status?.hard !== undefined;
  const body = { metadata: { name: QUOTA }, spec: { hard: { persistentvolumeclaims: '0' } } };
  await core.createNamespacedResourceQuota({ namespace, body });
  return false;
}
