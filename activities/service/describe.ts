import type { V1Service, V2HorizontalPodAutoscaler } from '@kubernetes/client-node';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { instanceNumbers } from '../../domain/services/state/instances.ts';
import type { ChangeTraces } from '../../domain/services/state/leftovers.ts';
import { isPausedTarget } from '../../domain/store/migrations/stateful-set-services.ts';
import type { ServicesAccess } from './access.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { listInstancePods, type InstancePod, namespaceOf } from './instance-pods.ts';
import {
  connectKubernetesClients,
  DEREGISTERING_ANNOTATION,
  listStatefulSets,
  SCALED_UP_ANNOTATION,
  type ServiceStatefulSet,
} from './stateful-sets.ts';
import { deploymentGenerations } from './describe-deployment.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';

/** @param listed the service's pods, if the caller has just listed them */
export async function describeService(
  access: ServicesAccess,
  service: string,
  signal: AbortSignal,
  listed?: readonly InstancePod[],
): Promise<ServiceDescription> {
  const api = connectKubernetesClients(access.kubernetes, signal);
  const namespace = await namespaceOf(api, service);
  const [sets, pods, routing, { items: selectors }] = await Promise.all([
    listStatefulSets(api, service),
    listed ?? listInstancePods(api, service),
    readEffectiveRouting(access, service),
    api.core.listNamespacedService({ namespace }),
  ]);
  const scalers =
    sets.length === 0
      ? { items: [] }
      : await api.autoscaling.listNamespacedHorizontalPodAutoscaler({ namespace });
  const ofDeployment = await deploymentGenerations(api, service, pods, routing.hosts);
  const names = new Set(sets.map(({ name }) => name));
  const { definition, frozenSince } = routing;
  return {
    generations: [
      ...sets.map(({ generation, version, first, replicas: count }) => {
        const numbers = instanceNumbers({ first, count });
        return {
          generation,
          version,
          first,
          count,
          announced: numbers.filter((number) => routing.hosts.has(number)).length,
          up: pods.filter((pod) => pod.generation === generation && pod.isUp && !pod.isLeaving).length,
        };
      }),
      ...ofDeployment,
    ],
    ...(definition === undefined ? {} : { definition }),
    ...(routing.traffic && { hasTrafficSplit: true }),
    ...tracesOf(service, sets, scalers.items),
    autoscalers: scalers.items
      .filter(({ metadata }) => metadata?.labels?.[SERVICE_LABEL] === undefined)
      .filter(({ spec }) => names.has(spec?.scaleTargetRef.name ?? ''))
      .map(({ metadata }) => metadata?.name ?? ''),
    ...(frozenSince === undefined ? {} : { frozenSince }),
    ...(selectors.some((one) => pods.some((pod) => selects(one, pod))) ? { hasKubernetesService: true } : {}),
  };
}

function tracesOf(
  service: string,
  sets: readonly ServiceStatefulSet[],
  scalers: readonly V2HorizontalPodAutoscaler[],
): ChangeTraces {
  const keys = sets.flatMap(({ annotations }) => Object.keys(annotations));
  const has = (annotation: string): boolean => keys.some((key) => key.startsWith(`${annotation}-`));
  const isPaused = scalers.some(
    ({ metadata, spec }) =>
      metadata?.labels?.[SERVICE_LABEL] === service && isPausedTarget(spec?.scaleTargetRef.name ?? ''),
  );
  return {
    ...(isPaused && { hasPausedAutoscaler: true }),
    ...(has(SCALED_UP_ANNOTATION) && { hasAddedInstances: true }),
    ...(has(DEREGISTERING_ANNOTATION) && { hasDeregisteredInstances: true }),
  };
}

const selects = ({ spec }: V1Service, { labels }: InstancePod): boolean =>
  spec?.selector !== undefined &&
  Object.entries(spec.selector).every(([key, value]) => labels[key] === value);
