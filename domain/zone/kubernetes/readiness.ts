/** Decides from an object's status whether it is ready or has failed. */
import { z } from 'zod';
import { objectRefOf, type KubernetesObject, type ObjectRef } from './initial-resources.ts';

const count = z.int().default(0);
const objectStateSchema = z.object({
  metadata: z.object({ generation: count }).prefault({}),
  spec: z
    .object({
      replicas: z.int().default(1),
      paused: z.boolean().default(false),
      suspend: z.boolean().default(false),
      updateStrategy: z
        .object({ type: z.string().optional(), rollingUpdate: z.object({ partition: count }).optional() })
        .optional(),
    })
    .prefault({}),
  status: z
    .object({
      phase: z.string().default('Pending'),
      message: z.string().default(''),
      observedGeneration: count,
      replicas: count,
      updatedReplicas: count,
      availableReplicas: count,
      desiredNumberScheduled: count,
      updatedNumberScheduled: count,
      numberAvailable: count,
      conditions: z
        .array(z.object({ type: z.string(), status: z.string(), message: z.string().default('') }))
        .default([]),
    })
    .prefault({}),
});
type ObjectState = z.output<typeof objectStateSchema>;

const replicas = ({ spec, status }: ObjectState) =>
  availabilityProblem(Math.min(status.updatedReplicas, status.availableReplicas), spec.replicas);
/** As in `kubectl rollout status`, wait until all old pods are gone, because they count as available too. */
const deploymentProblem = (state: ObjectState): string | undefined => {
  const old = state.status.replicas - state.status.updatedReplicas;
  return replicas(state) ?? (old > 0 ? `${old} old pods are still running` : undefined);
};
/** With `OnDelete` or a partition, Kubernetes does not update all pods. */
const statefulSetProblem = (state: ObjectState): string | undefined => {
  const { type, rollingUpdate } = state.spec.updateStrategy ?? {};
  return type === 'OnDelete' || rollingUpdate?.partition
    ? availabilityProblem(state.status.availableReplicas, state.spec.replicas)
    : replicas(state);
};
const availabilityProblem = (available: number, wanted: number) =>
  available >= wanted ? undefined : `${available} of ${wanted} pods are available`;
const condition =
  (type: string) =>
  ({ status: { conditions } }: ObjectState) => {
    const found = conditions.find((one) => one.type === type);
    return found?.status === 'True'
      ? undefined
      : `it is not ${type}${found?.message ? `: ${found.message}` : ''}`;
  };

/**
 * Readiness checks, each returning why an object is not ready. They are keyed by API group and kind, because a custom
 * resource can also be called `Job` or `Deployment`.
 */
const UNREADY: Readonly<Record<string, (state: ObjectState) => string | undefined>> = {
  'apps/Deployment': (state) => (state.spec.paused ? undefined : deploymentProblem(state)),
  'apps/StatefulSet': statefulSetProblem,
  'apps/DaemonSet': ({ spec, status }) =>
    availabilityProblem(
      spec.updateStrategy?.type === 'OnDelete'
        ? status.numberAvailable
        : Math.min(status.updatedNumberScheduled, status.numberAvailable),
      status.desiredNumberScheduled,
    ),
  'batch/Job': (state) => (state.spec.suspend ? undefined : condition('Complete')(state)),
  'apiextensions.k8s.io/CustomResourceDefinition': condition('Established'),
  'apiregistration.k8s.io/APIService': condition('Available'),
};

type Typed = Pick<ObjectRef, 'apiVersion' | 'kind'>;
const groupKind = ({ apiVersion, kind }: Typed): string =>
  `${apiVersion.slice(0, apiVersion.lastIndexOf('/') + 1)}${kind}`;

/** Kinds whose controllers report `observedGeneration`. */
const OBSERVED = ['apps/Deployment', 'apps/StatefulSet', 'apps/DaemonSet'];

/** Whether objects of this kind must be waited for after they are applied. */
export const hasReadinessCheck = (type: Typed): boolean => Object.hasOwn(UNREADY, groupKind(type));

/** Whether the object is a Job or a Pod, the only kinds of hook that Helm waits for until they complete. */
export const runsToCompletion = (type: Typed): boolean => ['batch/Job', 'Pod'].includes(groupKind(type));

/**
 * Returns the workloads and APIServices among the objects. These can become unhealthy after they were ready.
 *
 * @param namespace the default for objects that set none
 */
export const longRunningObjects = (objects: readonly KubernetesObject[], namespace: string): ObjectRef[] =>
  objects
    .filter((object) => [...OBSERVED, 'apiregistration.k8s.io/APIService'].includes(groupKind(object)))
    .map((object) => objectRefOf(object, namespace));

/**
 * Returns why an object is not ready, or `undefined` if it is. A missing Job counts as complete, because
 * `ttlSecondsAfterFinished` deletes finished Jobs.
 */
export function notReadyReason(type: Typed, object: unknown): string | undefined {
  if (object === undefined) return groupKind(type) === 'batch/Job' ? undefined : 'it does not exist';
  const state = objectStateSchema.parse(object);
  if (groupKind(type) === 'Pod')
    return state.status.phase === 'Succeeded' ? undefined : `it is ${state.status.phase}`;
  if (OBSERVED.includes(groupKind(type)) && state.status.observedGeneration < state.metadata.generation)
    return 'no controller has seen it yet';
  return UNREADY[groupKind(type)]?.(state);
}

/** Why a Job or pod has failed permanently, or `undefined` if it can still succeed. */
export function jobFailureReason(type: Typed, object: unknown): string | undefined {
  if (object === undefined || !runsToCompletion(type)) return undefined;
  const { phase, message, conditions } = objectStateSchema.parse(object).status;
  const failed = conditions.find((one) => one.type === 'Failed' && one.status === 'True');
  if (phase !== 'Failed' && failed === undefined) return undefined;
  return failed?.message || message || 'see its logs';
}
