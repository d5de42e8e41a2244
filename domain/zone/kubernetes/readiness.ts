/** When something that Kubernetes was told is done, by what the object says of itself. */
import { z } from 'zod';
import { refOf, type KubernetesObject, type ObjectRef } from './initial-resources.ts';

const count = z.int().default(0);
const seenSchema = z.object({
  metadata: z.object({ generation: count }).prefault({}),
  spec: z
    .object({
      replicas: z.int().default(1),
      paused: z.boolean().default(false),
      suspend: z.boolean().default(false),
    })
    .prefault({}),
  status: z
    .object({
      phase: z.string().default('Pending'),
      message: z.string().default(''),
      observedGeneration: count,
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
type Seen = z.output<typeof seenSchema>;

const replicas = ({ spec, status }: Seen) =>
  lacking(Math.min(status.updatedReplicas, status.availableReplicas), spec.replicas);
const lacking = (available: number, wanted: number) =>
  available >= wanted ? undefined : `${available} of ${wanted} pods are available`;
const condition =
  (type: string) =>
  ({ status: { conditions } }: Seen) => {
    const found = conditions.find((one) => one.type === type);
    return found?.status === 'True'
      ? undefined
      : `it is not ${type}${found?.message ? `: ${found.message}` : ''}`;
  };

/** By API group and kind: a custom resource may be called `Job` or `Deployment`, too. */
const UNREADY: Readonly<Record<string, (seen: Seen) => string | undefined>> = {
  'apps/Deployment': (seen) => (seen.spec.paused ? undefined : replicas(seen)),
  'apps/StatefulSet': replicas,
  'apps/DaemonSet': ({ status }) =>
    lacking(Math.min(status.updatedNumberScheduled, status.numberAvailable), status.desiredNumberScheduled),
  'batch/Job': (seen) => (seen.spec.suspend ? undefined : condition('Complete')(seen)),
  'apiextensions.k8s.io/CustomResourceDefinition': condition('Established'),
  'apiregistration.k8s.io/APIService': condition('Available'),
};

type Typed = Pick<ObjectRef, 'apiVersion' | 'kind'>;
const groupKind = ({ apiVersion, kind }: Typed): string =>
  `${apiVersion.slice(0, apiVersion.lastIndexOf('/') + 1)}${kind}`;

/** Those whose controllers say how far they are. */
const OBSERVED = ['apps/Deployment', 'apps/StatefulSet', 'apps/DaemonSet'];

/** True for kinds that are not done once they are there. */
export const becomesReady = (type: Typed): boolean => Object.hasOwn(UNREADY, groupKind(type));

/** The kinds of hooks that Helm waits for. No other pod is waited for. */
export const runsToCompletion = (type: Typed): boolean => ['batch/Job', 'Pod'].includes(groupKind(type));

/** Those that may fall ill after they were ready. @param namespace of objects that name none */
export const lastingOf = (objects: readonly KubernetesObject[], namespace: string): ObjectRef[] =>
  objects
    .filter((object) => [...OBSERVED, 'apiregistration.k8s.io/APIService'].includes(groupKind(object)))
    .map((object) => refOf(object, namespace));

/** Why an object is not ready yet; undefined when it is. A job may be gone by then: `ttlSecondsAfterFinished` of its own. */
export function unready(type: Typed, object: unknown): string | undefined {
  if (object === undefined) return groupKind(type) === 'batch/Job' ? undefined : 'it is not there';
  const seen = seenSchema.parse(object);
  if (groupKind(type) === 'Pod')
    return seen.status.phase === 'Succeeded' ? undefined : `it is ${seen.status.phase}`;
  if (OBSERVED.includes(groupKind(type)) && seen.status.observedGeneration < seen.metadata.generation)
    return 'no controller has seen it yet';
  return UNREADY[groupKind(type)]?.(seen);
}

/** Why a job or a pod has failed for good; undefined while it may still succeed. */
export function failureOf(type: Typed, object: unknown): string | undefined {
  if (object === undefined || !runsToCompletion(type)) return undefined;
  const { phase, message, conditions } = seenSchema.parse(object).status;
  const failed = conditions.find((one) => one.type === 'Failed' && one.status === 'True');
  if (phase !== 'Failed' && failed === undefined) return undefined;
  return failed?.message || message || 'see its logs';
}
