/** Compares the health of the cluster's workloads before and after worker nodes are replaced. */
import type {
  V1DaemonSet,
  V1Deployment,
  V1ObjectMeta,
  V1Pod,
  V1ReplicaSet,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import pMap from 'p-map';
import { NotYet } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { isExpendable } from '../autoscaling/snapshot.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { httpStatusOfKubernetesError, undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import { listAs } from '../cloud/kubernetes/pods.ts';
import { assertNewPodsFindNodes, type ScaleDownOptions } from './scale-down-guard.ts';

/** Lists only the unhealthy workloads, because a list of all workloads could exceed Temporal's payload limit. */
export interface WorkloadBaseline {
  /** When the newest workload was created, by the API server's clock. */
  readonly newestMs: number;
  /** The pods of each unhealthy workload, by a short hash of its name. */
  readonly unhealthy: Readonly<Record<string, readonly [ready: number, wanted: number]>>;
  /** Names the first unhealthy workloads for the user. */
  readonly unhealthyText: string;
}

interface Workload {
  /** For example `Deployment shop/cart`. */
  readonly name: string;
  readonly createdMs: number;
  readonly ready: number;
  readonly wanted: number;
}

type Cluster = ReturnType<typeof connectKubernetes>;

const MAX_EXEMPT = 1_200;
const MAX_NAMED = 5;
const POLL_MS = 2_000;

export const workloadQueries = (access: KubernetesAccess) => ({
  /** Notes which workloads have all their pods ready. */
  'workloads.look': asActivity('list the workloads', async (_input: object): Promise<WorkloadBaseline> => {
    const all = await readWorkloads(access);
    const unhealthy = all.filter(isUnhealthy);
    return {
      newestMs: all.reduce((newest, { createdMs }) => Math.max(newest, createdMs), 0),
      unhealthy: Object.fromEntries(
        unhealthy.slice(0, MAX_EXEMPT).map((one) => [keyOf(one), [one.ready, one.wanted] as const]),
      ),
      unhealthyText: describeWorkloads(unhealthy),
    };
  }),

  /** Waits until every workload is as healthy as it was, or has been deleted. */
  'workloads.healthy': asActivity(
    'check the workloads',
    async ({ newestMs, unhealthy, scaleDownSince }: WorkloadBaseline & ScaleDownOptions) => {
      const cluster = connectKubernetes(access, Context.current().cancellationSignal);
      if (scaleDownSince) await assertNewPodsFindNodes(cluster, scaleDownSince);
      const expendable = scaleDownSince ? await listExpendableWorkloads(cluster) : [];
      const broken = (await readWorkloads(access))
        .filter(({ name, createdMs }) => createdMs <= newestMs && !expendable.includes(name))
        .filter((one) => isUnhealthy(one) && isWorse(one, unhealthy[keyOf(one)]));
      if (broken.length > 0) throw new NotYet(describeWorkloads(broken), POLL_MS);
    },
  ),
});

/** The workloads whose pending pods get no node, so that a pool may shrink without a place for them. */
const listExpendableWorkloads = ({ core }: Cluster): Promise<string[]> =>
  listAs(
    (page) => core.listPodForAllNamespaces({ ...page, fieldSelector: 'spec.nodeName=' }),
    (pod) => (isExpendable(pod) ? ownerOf(pod).map((owner) => owner.replace('/', ' ')) : []),
  );

const isUnhealthy = ({ ready, wanted }: Workload): boolean => ready < wanted;
/**
 * An unhealthy workload must not get worse. Otherwise a repeated update would evict the remaining pods of the workload that
 * stopped the first update.
 */
const isWorse = ({ ready, wanted }: Workload, before?: readonly [ready: number, wanted: number]): boolean =>
  before === undefined || (ready < before[0] && wanted - ready > before[1] - before[0]);
const keyOf = ({ name }: Workload): string => sha256Hex(name).slice(0, 8);

const describeWorkloads = (all: readonly Workload[]): string =>
  [
    ...all
      .slice(0, MAX_NAMED)
      .map(({ name, ready, wanted }) => `${name} has ${ready} of ${wanted} pods ready`),
    ...(all.length > MAX_NAMED ? [`and ${all.length - MAX_NAMED} more`] : []),
  ].join(', ');

async function readWorkloads(access: KubernetesAccess): Promise<Workload[]> {
  const cluster = connectKubernetes(access, Context.current().cancellationSignal);
  try {
    return await listWorkloads(cluster);
  } catch (error) {
    if (httpStatusOfKubernetesError(error) !== 403) throw error;
    return readOwnersOfPods(cluster);
  }
}

const listWorkloads = async ({ apps }: Cluster): Promise<Workload[]> => [
  ...(await listAs((page) => apps.listDeploymentForAllNamespaces(page), replicated('Deployment'))),
  ...(await listAs((page) => apps.listStatefulSetForAllNamespaces(page), replicated('StatefulSet'))),
  ...(await listAs((page) => apps.listDaemonSetForAllNamespaces(page), daemonSet)),
  // The selector leaves out the ReplicaSets of Deployments.
  ...(await listAs(
    (page) => apps.listReplicaSetForAllNamespaces({ ...page, labelSelector: '!pod-template-hash' }),
    replicated('ReplicaSet'),
  )),
];

/** The roles that directors of 0.3.0 install let a border get a workload, but not list them. */
async function readOwnersOfPods({ core, apps }: Cluster): Promise<Workload[]> {
  const owners = new Set(await listAs((page) => core.listPodForAllNamespaces(page), ownerOf));
  const read = async (owner: string): Promise<Workload[]> => {
    const [kind, namespace = '', name = ''] = owner.split('/');
    if (kind === 'Deployment')
      return replicated(kind)(await apps.readNamespacedDeployment({ namespace, name }));
    if (kind === 'StatefulSet')
      return replicated(kind)(await apps.readNamespacedStatefulSet({ namespace, name }));
    return kind === 'DaemonSet' ? daemonSet(await apps.readNamespacedDaemonSet({ namespace, name })) : [];
  };
  const found = await pMap(owners, (owner) => undefinedIf404(read(owner)), BOUNDED_CONCURRENCY);
  return found.flatMap((one) => one ?? []);
}

const ownerOf = ({ metadata: { namespace, ownerReferences = [] } = {} }: V1Pod): string[] =>
  ownerReferences.map(({ kind, name }) =>
    kind === 'ReplicaSet'
      ? `Deployment/${namespace}/${name.replace(/-[^-]+$/, '')}`
      : `${kind}/${namespace}/${name}`,
  );

const replicated =
  (kind: string) =>
  ({ metadata = {}, spec, status }: V1Deployment | V1StatefulSet | V1ReplicaSet): Workload[] =>
    unlessDeleted(kind, metadata, status?.readyReplicas, spec?.replicas);

const daemonSet = ({ metadata = {}, status }: V1DaemonSet): Workload[] =>
  unlessDeleted('DaemonSet', metadata, status?.numberReady, status?.desiredNumberScheduled);

function unlessDeleted(kind: string, metadata: V1ObjectMeta, ready = 0, wanted = 0): Workload[] {
  const { namespace, name, creationTimestamp, deletionTimestamp } = metadata;
  const createdMs = creationTimestamp?.getTime() ?? 0;
  return deletionTimestamp ? [] : [{ name: `${kind} ${namespace}/${name}`, createdMs, ready, wanted }];
}
