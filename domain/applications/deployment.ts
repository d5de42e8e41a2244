/** Computes a service's desired Deployment, and decides how it can be rolled out. */
import {
  SERVICE_LABEL,
  SERVING_PORT_ANNOTATION,
  SERVING_READINESS_GATE,
  STATIC_ROUTING_LABEL,
} from '../discovery/values.ts';
import { isEqualJson } from '../hash.ts';
import type { PodSpec, PodTemplate } from '../services/spec/deployment.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import type { DeploymentTarget } from './release.ts';
import { mapAt } from './references.ts';
import { scaledCount } from '../quantities.ts';
import { valueAt } from '../unknown-values.ts';

type CountOrPercentage = number | string;

/** The fields of a Deployment that zonewright reads. */
export interface Deployment extends KubernetesObject {
  readonly spec: {
    readonly replicas?: number | undefined;
    readonly paused?: boolean | undefined;
    readonly minReadySeconds?: number;
    readonly selector: { readonly matchLabels?: Readonly<Record<string, string>> };
    readonly strategy?: {
      readonly type?: string;
      readonly rollingUpdate?: {
        readonly maxSurge?: CountOrPercentage;
        readonly maxUnavailable?: CountOrPercentage;
      };
    };
    readonly template: PodTemplate;
  };
}

export const RESTARTED_AT = 'kubectl.kubernetes.io/restartedAt';
/** The time that routers get to drop a pod before it receives SIGTERM. */
export const PRE_STOP_SECONDS = 5;

export interface DeploymentContext {
  readonly live: Deployment | undefined;
  /** The `minReplicas` of the Deployment's autoscaler, if any. */
  readonly minReplicas: number | undefined;
  /** How many pods of the service belong to StatefulSets. */
  readonly numberedCount: number;
  /** Set for a restart. */
  readonly restartedAt: string | undefined;
}

/** Selects a service's pods whatever their other labels are. A selector is immutable, so a Deployment that has this one keeps it. */
export const serviceSelector = (service: string): Deployment['spec']['selector'] => ({
  matchLabels: { [SERVICE_LABEL]: service },
});

/** Adds to a manifest's Deployment what routing needs, and what the service's spec overrides. */
export function desiredDeployment(
  written: Deployment,
  target: DeploymentTarget,
  context: DeploymentContext,
): Deployment {
  const { service, port, isStatic, maxSurge, maxUnavailable } = target;
  const { strategy, template } = written.spec;
  const restartedAt = context.restartedAt ?? context.live?.spec.template.metadata.annotations?.[RESTARTED_AT];
  const limits = {
    ...(maxSurge !== undefined && { maxSurge }),
    ...(maxUnavailable !== undefined && { maxUnavailable }),
  };
  const overridesLimits = Object.keys(limits).length > 0 && strategy?.type !== 'Recreate';
  const metadata = {
    ...template.metadata,
    labels: {
      ...template.metadata.labels,
      [SERVICE_LABEL]: service,
      ...(isStatic && { [STATIC_ROUTING_LABEL]: 'true' }),
    },
    annotations: {
      ...(restartedAt !== undefined && { [RESTARTED_AT]: restartedAt }),
      ...template.metadata.annotations,
      ...(context.restartedAt !== undefined && { [RESTARTED_AT]: context.restartedAt }),
      [SERVING_PORT_ANNOTATION]: String(port),
    },
  };
  const selector = serviceSelector(service);
  const spec = {
    ...written.spec,
    ...(isEqualJson(context.live?.spec.selector, selector) && { selector }),
    replicas: desiredCount(target, context),
    ...(overridesLimits && {
      strategy: { ...strategy, rollingUpdate: { ...strategy?.rollingUpdate, ...limits } },
    }),
    template: { metadata, spec: routedPodSpec(template.spec, target) },
  };
  return { ...written, spec };
}

/** Keeps a replica count that an autoscaler or a user has set, so that adding or removing an autoscaler loses no capacity. */
function desiredCount(
  { replicas, keepsCount, inheritedCount = 0 }: DeploymentTarget,
  { live, minReplicas, numberedCount }: DeploymentContext,
): number {
  const isLeftToOthers = replicas === undefined || minReplicas !== undefined;
  const first = isLeftToOthers ? Math.max(replicas ?? 1, minReplicas ?? 0, numberedCount) : replicas;
  return Math.max(inheritedCount, (isLeftToOthers || keepsCount ? live?.spec.replicas : undefined) ?? first);
}

function routedPodSpec(spec: PodSpec, { images, isPublished }: DeploymentTarget): PodSpec {
  const withImage = <T extends { name: string; image: string }>(one: T): T =>
    Object.hasOwn(images, one.name) ? { ...one, image: images[one.name] } : one;
  const graceSeconds = Number(spec['terminationGracePeriodSeconds'] ?? 30);
  const seconds = isPublished ? Math.min(PRE_STOP_SECONDS, Math.floor(graceSeconds / 2)) : 0;
  const withPreStop = <T extends Record<string, unknown>>(one: T): T =>
    seconds === 0
      ? one
      : { ...one, lifecycle: { preStop: { sleep: { seconds } }, ...(one['lifecycle'] as object) } };
  const gates = spec.readinessGates?.filter((gate) => gate['conditionType'] !== SERVING_READINESS_GATE) ?? [];
  return {
    ...spec,
    containers: spec.containers.map(withImage).map(withPreStop),
    ...(spec.initContainers && { initContainers: spec.initContainers.map(withImage) }),
    readinessGates: [...gates, { conditionType: SERVING_READINESS_GATE }],
  };
}

/** Resolves the limits of a rolling update to numbers of pods, as the Deployment controller does. */
export function rollingUpdateLimits({
  spec: { replicas = 1, strategy },
}: {
  readonly spec: Pick<Deployment['spec'], 'replicas' | 'strategy'>;
}): {
  readonly surge: number;
  readonly unavailable: number;
} {
  const surge = scaledCount(strategy?.rollingUpdate?.maxSurge ?? '25%', replicas);
  const unavailable = scaledCount(strategy?.rollingUpdate?.maxUnavailable ?? '25%', replicas, Math.floor);
  return { surge, unavailable: surge + unavailable === 0 ? 1 : unavailable };
}

/** How many pods must serve this share of a Deployment's traffic: that share of its replicas, less `maxUnavailable`. */
export const podsNeededFor = (percent: number, deployment: Deployment): number =>
  Math.ceil(
    (percent * ((deployment.spec.replicas ?? 1) - rollingUpdateLimits(deployment).unavailable)) / 100,
  );

/** True if the new pods cannot run on a node that has an old pod. */
export function excludesPodsOf(wanted: Deployment, live: Deployment): boolean {
  const path = 'affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution';
  return ((valueAt(wanted.spec.template.spec, path) ?? []) as readonly Record<string, unknown>[]).some(
    (term) => {
      const selector = Object.entries(mapAt(term, 'labelSelector.matchLabels'));
      const isPlain =
        term['matchLabelKeys'] === undefined && valueAt(term, 'labelSelector.matchExpressions') === undefined;
      const matches =
        selector.length > 0 &&
        selector.every(([key, value]) => live.spec.template.metadata.labels[key] === value);
      return term['topologyKey'] === 'kubernetes.io/hostname' && isPlain && matches;
    },
  );
}

/**
 * Says why a new version cannot run beside the Deployment, or returns `undefined` if it can.
 *
 * @param exclusiveClaim a ReadWriteOnce claim that the pods mount
 */
export function whyNoTrial(deployment: Deployment, exclusiveClaim: string | undefined): string | undefined {
  const { replicas, strategy } = deployment.spec;
  if (replicas === 0) return 'it has no replicas';
  if (strategy?.type === 'Recreate') return 'its strategy is Recreate';
  if (exclusiveClaim !== undefined) return `claim "${exclusiveClaim}" is ReadWriteOnce`;
  return rollingUpdateLimits(deployment).surge === 0 ? 'its maxSurge is 0' : undefined;
}

interface OwnedObject {
  readonly metadata?: {
    readonly ownerReferences?: readonly { readonly kind: string; readonly controller?: boolean }[];
  };
}

/**
 * A trial is the ReplicaSet of a new version that its Deployment does not own yet. Its controller reference points at its
 * namespace, because a Deployment adopts every matching ReplicaSet that has no controller.
 */
export const isTrial = ({ metadata }: OwnedObject): boolean =>
  metadata?.ownerReferences?.some(({ kind, controller }) => controller && kind === 'Namespace') === true;
