/**
 * Moves a Deployment whose ready pods are all on a drained node by `kubectl rollout restart`. Its controller then starts
 * each replacement before it stops a pod, and finishes that even if the drain does not.
 */
import type { V1Deployment, V1Pod } from '@kubernetes/client-node';
import { rollingUpdateLimits } from '../../../domain/applications/deployment.ts';
import { TEMPLATE_HASH_LABEL } from '../../../domain/discovery/deployment-pods.ts';
import {
  budgetsMatchingPod,
  type DisruptionBudgetView,
} from '../../../domain/zone/kubernetes/disruption-budgets.ts';
import { HOSTNAME_LABEL, selectsOneNode } from '../../../domain/zone/kubernetes/pod-fit.ts';
import { isPodServing } from '../../../domain/zone/kubernetes/pods.ts';
import { volumeClaimsOf, type VolumesByClaim } from './persistent-volumes.ts';
import { httpStatusOfKubernetesError } from './errors.ts';
import { podNeeds } from './pod-needs.ts';
import { summarizePod, type KubernetesApis } from './pods.ts';

/** The `<namespace>/<name>` of the pod's Deployment, if it has one. */
export function deploymentOfPod({ metadata }: V1Pod): string | undefined {
  const set = metadata?.ownerReferences?.find(({ kind, controller }) => controller && kind === 'ReplicaSet');
  const suffix = `-${metadata?.labels?.[TEMPLATE_HASH_LABEL]}`;
  return set?.name.endsWith(suffix)
    ? `${metadata?.namespace}/${set.name.slice(0, -suffix.length)}`
    : undefined;
}

export function splitName(path: string): { readonly namespace: string; readonly name: string } {
  const [namespace = '', name = ''] = path.split('/');
  return { namespace, name };
}

/** The same, if the pod serves and nothing keeps a second pod from running beside it on another node. */
export function deploymentOfCopyablePod(
  pod: V1Pod,
  volumes: VolumesByClaim,
  budgets: readonly DisruptionBudgetView[],
): string | undefined {
  const view = summarizePod(pod);
  const rivals = pod.spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
  const isShared = (claim: string): boolean =>
    volumes.get(claim)?.spec?.accessModes?.some((mode) => mode.endsWith('Many')) === true;
  const isCopyable =
    isPodServing(view) &&
    volumeClaimsOf(pod).every(isShared) &&
    !selectsOneNode(podNeeds(pod, volumes).selectors) &&
    rivals.every(({ topologyKey }) => topologyKey === HOSTNAME_LABEL) &&
    // Such a budget says that the pod must not be moved at all.
    !budgetsMatchingPod(view, budgets).some(({ needsAll }) => needsAll);
  return isCopyable ? deploymentOfPod(pod) : undefined;
}

/** The number of the Deployment's ready pods, if a restart would keep a pod serving throughout. */
export function readyPodsIfRestartable({ metadata, spec, status }: V1Deployment): number | undefined {
  const { surge, unavailable } = rollingUpdateLimits({ spec: spec ?? {} });
  const isRestartable =
    spec?.strategy?.type !== 'Recreate' &&
    surge > 0 &&
    unavailable < (spec?.replicas ?? 1) &&
    !spec?.paused &&
    !spec?.template.spec?.nodeName &&
    status?.updatedReplicas === status?.replicas &&
    // An operator would take the change back.
    !metadata?.ownerReferences?.some(({ controller }) => controller);
  return isRestartable ? status?.readyReplicas : undefined;
}

/** Why the API server refuses to create the pods of a Deployment, if it does. */
export const podCreationRefusal = ({ status }: Pick<V1Deployment, 'status'>): string | undefined =>
  status?.conditions?.find((one) => one.type === 'ReplicaFailure' && one.reason === 'FailedCreate')?.message;

export const isQuotaRefusal = (refusal = ''): boolean => refusal.includes('exceeded quota');

/** @param owners `deploymentOfCopyablePod` of each pod on a node */
export const deploymentsToRestart = (
  owners: readonly (string | undefined)[],
  readyPods: ReadonlyMap<string, number | undefined>,
): string[] =>
  [...Map.groupBy(owners, (name) => name)].flatMap(([name, here]) =>
    name !== undefined && here.length >= (readyPods.get(name) ?? Infinity) ? [name] : [],
  );

/** Returns `undefined` if the Deployment is gone, or the user who plans a `node roll` may not read it. */
export const readDeployment = ({ apps }: KubernetesApis, path: string): Promise<V1Deployment | undefined> =>
  apps.readNamespacedDeployment(splitName(path)).catch((error: unknown) => {
    if (![403, 404].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
    return undefined;
  });

/** The Deployments that the drain of a node with these pods would restart. */
export async function findDeploymentsToRestart(
  cluster: KubernetesApis,
  pods: readonly V1Pod[],
  volumes: VolumesByClaim,
  budgets: readonly DisruptionBudgetView[],
): Promise<string[]> {
  const owners = pods.map((pod) => deploymentOfCopyablePod(pod, volumes, budgets));
  const counts = [...new Set(owners)]
    .filter((name) => name !== undefined)
    .map(async (name) => {
      const deployment = await readDeployment(cluster, name);
      return [name, deployment && readyPodsIfRestartable(deployment)] as const;
    });
  return deploymentsToRestart(owners, new Map(await Promise.all(counts))).toSorted();
}
