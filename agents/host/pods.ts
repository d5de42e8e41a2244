import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { ApiServerError, type KubernetesApi } from './kubernetes.ts';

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

const listSchema = z.object({
  metadata: z.object({ resourceVersion: z.string() }),
  items: z.array(podSchema),
});
const eventSchema = z.object({
  type: z.enum(['ADDED', 'MODIFIED', 'DELETED', 'BOOKMARK', 'ERROR']),
  object: z.looseObject({ metadata: z.looseObject({ resourceVersion: z.string().optional() }).optional() }),
});

const PAUSE_MS = 500;
const WATCH_SECONDS = 600;

/** A cache of the service pods on this node, kept current by a watch. */
export class NodePods {
  readonly #api: KubernetesApi;
  readonly #path: string;
  readonly #pods = new Map<string, Pod>();
  /** False until the first list succeeds. Until then an empty cache does not mean that there are no pods. */
  hasSynced = false;
  onChange = () => {};

  constructor(api: KubernetesApi, node: string) {
    this.#api = api;
    const query = new URLSearchParams({
      fieldSelector: `spec.nodeName=${node}`,
      labelSelector: SERVICE_LABEL,
    });
    // One namespace only, so that pods elsewhere cannot register as a service by copying its labels.
    this.#path = `/api/v1/namespaces/${SERVICES_NAMESPACE}/pods?${query.toString()}`;
  }

  all(): readonly Pod[] {
    return [...this.#pods.values()];
  }

  /** Lists and watches until aborted, and starts over whenever the watch ends. */
  async follow(signal: AbortSignal): Promise<void> {
    let lastLogged = '';
    while (!signal.aborted) {
      try {
        await this.#watch(await this.#list(signal), signal);
        lastLogged = '';
      } catch (error) {
        if (signal.aborted) return;
        const message = (error as Error).message;
        if (message !== lastLogged) console.error(`cannot list or watch the pods of this node: ${message}`);
        lastLogged = message;
        await sleep(PAUSE_MS, undefined, { signal }).catch(() => {});
      }
    }
  }

  async #list(signal: AbortSignal): Promise<string> {
    const { metadata, items } = listSchema.parse(await this.#api.get(this.#path, signal));
    this.#pods.clear();
    for (const pod of items) this.#pods.set(keyOf(pod), pod);
    this.hasSynced = true;
    this.onChange();
    return metadata.resourceVersion;
  }

  async #watch(from: string, signal: AbortSignal): Promise<void> {
    const query = new URLSearchParams({
      watch: '1',
      allowWatchBookmarks: 'true',
      resourceVersion: from,
      timeoutSeconds: String(WATCH_SECONDS),
    });
    for await (const document of this.#api.watch(`${this.#path}&${query.toString()}`, signal)) {
      const { type, object } = eventSchema.parse(document);
      // The resource version has expired. The next list catches up.
      if (type === 'ERROR')
        throw new ApiServerError('watch pods', Number(object['code'] ?? 0), JSON.stringify(object));
      if (type === 'BOOKMARK') continue;
      const pod = podSchema.parse(object);
      if (type === 'DELETED') this.#pods.delete(keyOf(pod));
      else this.#pods.set(keyOf(pod), pod);
      this.onChange();
    }
  }
}

const keyOf = ({ metadata: { namespace, name } }: Pod): string => `${namespace}/${name}`;
