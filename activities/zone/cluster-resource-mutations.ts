import type { V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { cut } from '../../domain/text/truncate.ts';
import { NotYet } from '../../domain/errors.ts';
import { RECREATABLE_ANNOTATION } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { recreatableVolumes } from '../cloud/kubernetes/persistent-volumes.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import type { NoInput } from '../iam/account-queries.ts';

const DELAY_MS = 2_000;
/** Says who made a volume for a claim: that one deletes it with the claim. */
const PROVISIONED = 'pv.kubernetes.io/provisioned-by';
/** Keeps a StatefulSet from claiming anew what is taken away from it. */
const QUOTA = 'zonewright-no-claims';

type Cluster = ReturnType<typeof connectKubernetes>;

export const clusterMadeMutations = (access: KubernetesAccess) => ({
  /**
   * Has the controllers of a cluster delete what they have made in the account, which no manifest lists: load balancers, and volumes
   * that somebody has declared recreatable. Waits until it is gone.
   */
  'cluster.released': asActivity('take away what the cluster has made', async (_input: NoInput) => {
    const cluster = connectKubernetes(access, Context.current().cancellationSignal);
    const left = [...(await releaseLoadBalancers(cluster)), ...(await releaseVolumes(cluster))];
    if (left.length === 0) return;
    throw new NotYet(`waiting until the cluster has deleted ${cut(left.join(', '), 1_000)}`, DELAY_MS);
  }),
});

async function releaseLoadBalancers({ core }: Cluster): Promise<string[]> {
  const { items } = await core.listServiceForAllNamespaces();
  const balanced = items.filter(({ spec }) => spec?.type === 'LoadBalancer');
  for (const { metadata: { name = '', namespace = '', deletionTimestamp } = {} } of balanced)
    if (deletionTimestamp === undefined) await orNoObject(core.deleteNamespacedService({ name, namespace }));
  return balanced.map(({ metadata, status }) => {
    const [at] = status?.loadBalancer?.ingress ?? [];
    const where = at?.hostname ?? at?.ip;
    return `the load balancer of ${metadata?.namespace}/${metadata?.name}${where === undefined ? '' : ` (${where})`}`;
  });
}

const isReleased = ({ metadata, spec }: V1PersistentVolume): boolean =>
  spec?.persistentVolumeReclaimPolicy === 'Delete' && metadata?.annotations?.[PROVISIONED] !== undefined;

async function releaseVolumes(cluster: Cluster): Promise<string[]> {
  const { core } = cluster;
  const volumes = (await recreatableVolumes(core)).filter(isReleased);
  // A volume outlives its claim until it is detached and deleted; what only the claim says of it would be forgotten by then.
  const body = { metadata: { annotations: { [RECREATABLE_ANNOTATION]: 'true' } } };
  for (const { metadata: { name = '', annotations = {} } = {} } of volumes)
    if (annotations[RECREATABLE_ANNOTATION] !== 'true')
      await orNoObject(core.patchPersistentVolume({ name, body }));
  const claims = volumes.flatMap(({ spec }) => spec?.claimRef ?? []);
  const namespaces = Map.groupBy(claims, ({ namespace = '' }) => namespace);
  for (const [namespace, claimed] of namespaces) {
    // Until then what is taken away would come anew.
    if (!(await areForbidden(cluster, namespace))) continue;
    const names = claimed.map(({ name = '' }) => name);
    for (const name of names)
      await orNoObject(core.deleteNamespacedPersistentVolumeClaim({ name, namespace }));
    // A claim stays for as long as a pod uses it. Another pod in its place is not scheduled any more.
    const { items } = await core.listNamespacedPod({ namespace });
    for (const pod of items.filter((one) => uses(one, names)))
      await orNoObject(core.deleteNamespacedPod({ name: pod.metadata?.name ?? '', namespace }));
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

/** Lets nobody claim more volumes in a namespace. @returns whether that is so already */
async function areForbidden({ core }: Cluster, namespace: string): Promise<boolean> {
  const quota = await orNoObject(core.readNamespacedResourceQuota({ name: QUOTA, namespace }));
  if (quota !== undefined) return quota.status?.hard !== undefined;
  const body = { metadata: { name: QUOTA }, spec: { hard: { persistentvolumeclaims: '0' } } };
  await core.createNamespacedResourceQuota({ namespace, body });
  return false;
}
