import { z } from 'zod';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { KubernetesApi } from './kubernetes.ts';
import { ObjectCache } from './object-cache.ts';

/** The fields of a pod that node agents use. */
export const podSchema = z.object({
  metadata: z.object({
    namespace: z.string(),
    name: z.string(),
    uid: z.string(),
    resourceVersion: z.string(),
    deletionTimestamp: z.string().optional(),
    labels: z.record(z.string(), z.string()).default({}),
    annotations: z.record(z.string(), z.string()).default({}),
    ownerReferences: z
      .array(z.object({ kind: z.string(), name: z.string(), controller: z.boolean().default(false) }))
      .default([]),
  }),
  spec: z.object({
    containers: z.array(
      z.object({
        ports: z.array(z.object({ name: z.string().optional(), containerPort: z.number() })).default([]),
        volumeMounts: z.array(z.object({ name: z.string(), mountPath: z.string() })).default([]),
      }),
    ),
    volumes: z
      .array(z.object({ name: z.string(), hostPath: z.object({ path: z.string() }).optional() }))
      .default([]),
  }),
  status: z
    .object({
      podIP: z.string().optional(),
      conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
    })
    .default({ conditions: [] }),
});
export type Pod = z.output<typeof podSchema>;

/** A cache of the service pods on this node. */
export class NodePods extends ObjectCache<Pod> {
  constructor(api: KubernetesApi, node: string) {
    super(api, {
      what: 'the pods of this node',
      // One namespace only, so that pods elsewhere cannot register as a service by copying its labels.
      path: `/api/v1/namespaces/${SERVICES_NAMESPACE}/pods`,
      selectors: { fieldSelector: `spec.nodeName=${node}`, labelSelector: SERVICE_LABEL },
      schema: podSchema,
    });
  }
}
