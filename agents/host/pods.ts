import { z } from 'zod';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { KubernetesApi } from './kubernetes.ts';
import { ObjectCache } from './object-cache.ts';
import { isInServiceNamespace, NAMESPACE_LABEL } from '../../domain/services/kubernetes/namespace-marker.ts';
import { TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';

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

/** A cache of the service pods on this node. By default it watches one namespace, because any pod can copy a service's labels. */
export class NodePods extends ObjectCache<Pod> {
  constructor(api: KubernetesApi, node: string, path = `/api/v1/namespaces/${SERVICES_NAMESPACE}/pods`) {
    super(api, {
      what: 'the pods of this node',
      path,
      selectors: { fieldSelector: `spec.nodeName=${node}`, labelSelector: SERVICE_LABEL },
      schema: podSchema,
    });
  }
}

const markerSchema = z.object({
  metadata: z.object({ name: z.string(), labels: z.record(z.string(), z.string()) }),
});

/** The service pods on this node, each in the namespace of its service. */
export class NodePodsOfAllNamespaces {
  readonly #pods: NodePods;
  readonly #markers: ObjectCache<z.output<typeof markerSchema>>;
  onChange = (): void => {};

  constructor(api: KubernetesApi, node: string) {
    this.#pods = new NodePods(api, node, '/api/v1/pods');
    this.#markers = new ObjectCache(api, {
      what: 'the namespaces of services',
      path: `/api/v1/namespaces/${SERVICES_NAMESPACE}/services`,
      selectors: { labelSelector: NAMESPACE_LABEL },
      schema: markerSchema,
    });
    for (const cache of [this.#pods, this.#markers])
      cache.onChange = () => {
        if (this.hasSynced) this.onChange();
      };
  }

  get hasSynced(): boolean {
    return this.#pods.hasSynced && this.#markers.hasSynced;
  }

  all(): readonly Pod[] {
    const markers = this.#markers.all();
    return this.#pods.all().filter((pod) => isInServiceNamespace(pod, markers));
  }

  /** Also includes Deployment pods that no router knows, such as restored pods. Their readiness gates must still be set. */
  withReadinessGates(): readonly Pod[] {
    const markers = this.#markers.all();
    return this.#pods
      .all()
      .filter((pod) => TEMPLATE_HASH_LABEL in pod.metadata.labels || isInServiceNamespace(pod, markers));
  }

  async follow(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#pods.follow(signal), this.#markers.follow(signal)]);
  }
}
