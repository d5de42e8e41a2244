/** When something that Kubernetes was told is done, by what the object says of itself. */
import { z } from 'zod';
import type { KubernetesObject, ObjectRef } from './initial-resources.ts';

const count = z.int().default(0);
const seenSchema = z.object({
  metadata: z.object({ generation: count }).prefault({}),
  spec: z.object({ replicas: z.int().default(1) }).prefault({}),
  status: z
    .object({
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

const UNREADY: Readonly<Record<string, (seen: Seen) => string | undefined>> = {
  Deployment: replicas,
  StatefulSet: replicas,
  DaemonSet: ({ status }) =>
    lacking(Math.min(status.updatedNumberScheduled, status.numberAvailable), status.desiredNumberScheduled),
  Job: condition('Complete'),
  CustomResourceDefinition: condition('Established'),
  APIService: condition('Available'),
};

/** Those whose controllers say how far they are. */
const OBSERVED = ['Deployment', 'StatefulSet', 'DaemonSet'];

/** True for kinds that are not done once they are there. */
export const becomesReady = (kind: string): boolean => kind in UNREADY;

/** Those that may fall ill after they were ready. @param namespace of objects that name none */
export const lastingOf = (objects: readonly KubernetesObject[], namespace: string): ObjectRef[] =>
  objects
    .filter(({ kind }) => OBSERVED.includes(kind) || kind === 'APIService')
    .map(({ apiVersion, kind, metadata }) => ({
      apiVersion,
      kind,
      name: metadata.name,
      namespace: metadata.namespace ?? namespace,
    }));

/** Why an object is not ready yet; undefined when it is. A job may be gone by then: `ttlSecondsAfterFinished` of its own. */
export function unready(kind: string, object: unknown): string | undefined {
  if (object === undefined) return kind === 'Job' ? undefined : 'it is not there';
  const seen = seenSchema.parse(object);
  if (OBSERVED.includes(kind) && seen.status.observedGeneration < seen.metadata.generation)
    return 'no controller has seen it yet';
  return UNREADY[kind]?.(seen);
}
