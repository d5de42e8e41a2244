/** Describes a service's Deployment in the same form as a service that runs as StatefulSets. Needs no admin access. */
import {
  blockOf,
  blockOfTemplate,
  isDeploymentNumber,
  TEMPLATE_HASH_LABEL,
  WHOLE_DEPLOYMENT,
} from '../../domain/discovery/deployment-pods.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import {
  DEPLOYMENT_ANNOTATION,
  markedNamespace,
  VERSION_ANNOTATION,
} from '../../domain/services/kubernetes/namespace-marker.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { readNamespaceMarker, type InstancePod } from './instance-pods.ts';
import type { KubernetesClients } from './stateful-sets.ts';
import { isTrial } from '../../domain/applications/deployment.ts';

/** One generation for the Deployment, and one for each trial. Empty for a service that is not a Deployment. */
export async function deploymentGenerations(
  cluster: KubernetesClients,
  service: string,
  pods: readonly InstancePod[],
  hosts: ReadonlyMap<number, string>,
): Promise<(Generation & { readonly announced: number; readonly up: number })[]> {
  const marker = await readNamespaceMarker(cluster, service);
  const { [DEPLOYMENT_ANNOTATION]: name, [VERSION_ANNOTATION]: version = '' } =
    marker?.metadata?.annotations ?? {};
  if (name === undefined) return [];
  const namespace = markedNamespace(marker);
  const [deployment, sets] = await Promise.all([
    undefinedIf404(cluster.apps.readNamespacedDeployment({ name, namespace })),
    cluster.apps.listNamespacedReplicaSet({ namespace, labelSelector: `${SERVICE_LABEL}=${service}` }),
  ]);
  const trials = sets.items.filter(isTrial).map(({ metadata, spec }) => ({
    first: blockOfTemplate(metadata?.labels?.[TEMPLATE_HASH_LABEL] ?? ''),
    version: metadata?.annotations?.[VERSION_ANNOTATION] ?? '',
    count: spec?.replicas ?? 0,
  }));
  const firstOf = (number: number): number | undefined =>
    isDeploymentNumber(number)
      ? (trials.find(({ first }) => first === blockOf(number))?.first ?? WHOLE_DEPLOYMENT)
      : undefined;
  return [{ first: WHOLE_DEPLOYMENT, version, count: deployment?.spec?.replicas ?? 0 }, ...trials].map(
    (one) => ({
      ...one,
      generation: one.first,
      announced: [...hosts.keys()].filter((number) => firstOf(number) === one.first).length,
      up: pods.filter(({ number, isUp, isLeaving }) => firstOf(number) === one.first && isUp && !isLeaving)
        .length,
    }),
  );
}
