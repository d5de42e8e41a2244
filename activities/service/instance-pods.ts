/**
 * Lists, watches and deregisters the pods of a service. These requests bypass the generated Kubernetes client, whose
 * conversion of each pod takes longer than the request when a service has hundreds of instances.
 */
import { addAbortSignal } from 'node:stream';
import { ApiException, PatchStrategy, type V1Pod, type V1Service } from '@kubernetes/client-node';
import type { Dispatcher } from 'undici';
import {
  DEREGISTERED_ANNOTATION,
  INSTANCE_NUMBER_LABEL,
  SERVICE_LABEL,
} from '../../domain/discovery/values.ts';
import { IMAGE_PULL_FAILURES, type PodStatusView } from '../../domain/failures/pod.ts';
import { GENERATION_LABEL, SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { apiServerConnectionPool, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { UNROUTED_ANNOTATION, type PodName } from '../cloud/kubernetes/pods.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { markedNamespace, namespaceMarkerRef } from '../../domain/services/kubernetes/namespace-marker.ts';
import {
  deploymentPodNumber,
  TEMPLATE_HASH_LABEL,
  WHOLE_DEPLOYMENT,
} from '../../domain/discovery/deployment-pods.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** The pod of one service instance. */
export interface InstancePod extends PodName {
  readonly number: number;
  readonly generation: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly node: string;
  readonly ip: string;
  /** In epoch milliseconds. */
  readonly createdAt: number;
  readonly isLeaving: boolean;
  readonly isWithdrawn: boolean;
  /** The operation that has deregistered it. */
  readonly withdrawnBy?: string | undefined;
  /** True if its containers are running and ready. */
  readonly isUp: boolean;
  /** True if the kubelet cannot pull its image. */
  readonly lacksImage: boolean;
  readonly restarts: number;
  /** The raw pod status, used to explain why the pod is not ready. */
  readonly status: PodStatusView;
}

/** An API server, and the signal that aborts requests to it. */
export interface ApiServerConnection {
  readonly access: KubernetesAccess;
  readonly signal: AbortSignal;
}

/** The pods of a service, or of one of its generations. */
export interface PodSelection {
  readonly service: string;
  readonly generation?: number | undefined;
  /** In place of `generation`, for one version of a Deployment. */
  readonly templateHash?: string | undefined;
}

const podsIn = (namespace: string): string => `/api/v1/namespaces/${namespace}/pods`;
/** How many pods are patched at a time: enough to keep the API server busy, and few enough that it rejects none. */
const CONCURRENT_PATCHES = 64;

/** Cached by abort signal, so an entry lasts for one activity attempt. */
const namespaces = new WeakMap<AbortSignal, Map<string, string>>();

/** Looks up the namespace of a service's pods. */
export async function namespaceOf(connection: ApiServerConnection, service: string): Promise<string> {
  const known = namespaces.getOrInsertComputed(connection.signal, () => new Map<string, string>());
  const namespace = known.get(service) ?? markedNamespace(await readNamespaceMarker(connection, service));
  known.set(service, namespace);
  return namespace;
}

export async function readNamespaceMarker(
  connection: ApiServerConnection,
  service: string,
): Promise<V1Service | undefined> {
  const { name, namespace } = namespaceMarkerRef(service);
  const path = `/api/v1/namespaces/${namespace}/services/${name}`;
  const body = await undefinedIf404(send(connection, { method: 'GET', path }));
  return (await body?.json()) as V1Service | undefined;
}

/** Lists the pods of a service, or of one generation, sorted by instance number. */
export const listInstancePods = (
  connection: ApiServerConnection,
  service: string,
  generation?: number,
): Promise<readonly InstancePod[]> => listSelectedPods(connection, { service, generation });

export async function listSelectedPods(
  connection: ApiServerConnection,
  selection: PodSelection,
): Promise<readonly InstancePod[]> {
  const { items } = await listPods(connection, await pathOf(connection, selection));
  return sorted(items.map(instancePodOf));
}

/** Returns the resource version from which a watch on pods delivers only later changes. */
export async function currentPodsResourceVersion(connection: ApiServerConnection): Promise<string> {
  return (await listPods(connection, `${podsIn(SERVICES_NAMESPACE)}?limit=1`)).metadata.resourceVersion;
}

/** Keeps a list of pods current with a watch, until the connection's signal is aborted. */
export class InstancePodWatch {
  readonly #connection: ApiServerConnection;
  readonly #selection: PodSelection;
  readonly #onChange: () => void;
  /** By uid. Undefined while there is no watch. */
  #pods: Map<string, InstancePod> | undefined;

  constructor(connection: ApiServerConnection, selection: PodSelection, onChange: () => void) {
    this.#connection = connection;
    this.#selection = selection;
    this.#onChange = onChange;
  }

  /** Returns the pods, sorted by instance number. Lists them on the first call, and whenever the watch has ended. */
  async read(): Promise<readonly InstancePod[]> {
    if (this.#pods !== undefined) return sorted([...this.#pods.values()]);
    const path = await pathOf(this.#connection, this.#selection);
    const { items, metadata } = await listPods(this.#connection, path);
    const pods = items.map(instancePodOf);
    this.#pods = new Map(pods.map((pod) => [pod.uid, pod]));
    void this.#follow(this.#pods, `${path}&watch=1&resourceVersion=${metadata.resourceVersion}`);
    return sorted(pods);
  }

  async #follow(pods: Map<string, InstancePod>, path: string): Promise<void> {
    try {
      const { access, signal } = this.#connection;
      // Abort the response, not the request. If an HTTP/2 request is aborted before it has left, undici throws an
      // uncaught error when the connection closes.
      const body = await send({ access, signal: new AbortController().signal }, { method: 'GET', path });
      addAbortSignal(
        signal,
        body.on('error', () => {}),
      );
      let rest = '';
      for await (const text of body.setEncoding('utf8') as AsyncIterable<string>) {
        const lines = (rest + text).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) {
          const { type, object } = JSON.parse(line) as { type: string; object: V1Pod };
          if (type === 'ERROR') return;
          const pod = instancePodOf(object);
          if (type === 'DELETED') pods.delete(pod.uid);
          else pods.set(pod.uid, pod);
        }
        this.#onChange();
      }
    } catch {
      // The next read lists the pods, and reports the error if it persists.
    } finally {
      this.#pods = undefined;
    }
  }
}

/** Deregisters instances on behalf of an operation, or registers them again if `operation` is null. Skips pods that are gone. */
export async function setPodsDeregistered(
  connection: ApiServerConnection,
  pods: readonly PodName[],
  operation: string | null,
): Promise<void> {
  const annotations = { [DEREGISTERED_ANNOTATION]: operation, [UNROUTED_ANNOTATION]: null };
  const patch = async ({ namespace, name, uid }: PodName): Promise<void> => {
    await assertMayMutate(`PATCH ${podsIn(namespace)}/${name}`);
    const response = await undefinedIf404(
      send(connection, {
        method: 'PATCH',
        path: `${podsIn(namespace)}/${name}?fieldManager=zonewright`,
        headers: { 'content-type': PatchStrategy.MergePatch },
        // The uid keeps the patch from applying to a newer pod with the same name.
        body: JSON.stringify({ metadata: { uid, annotations } }),
      }),
    );
    await response?.dump();
  };
  await mapWrites(pods, patch, { concurrency: CONCURRENT_PATCHES });
}

async function pathOf(
  connection: ApiServerConnection,
  { service, generation, templateHash }: PodSelection,
): Promise<string> {
  const numbered = generation === undefined ? '' : `,${GENERATION_LABEL}=${generation}`;
  const ofGeneration = templateHash === undefined ? numbered : `,${TEMPLATE_HASH_LABEL}=${templateHash}`;
  return `${podsIn(await namespaceOf(connection, service))}?labelSelector=${encodeURIComponent(`${SERVICE_LABEL}=${service}${ofGeneration}`)}`;
}

interface PodList {
  readonly metadata: { readonly resourceVersion: string };
  /** Their timestamps are strings, not dates. */
  readonly items: readonly V1Pod[];
}

const listPods = async (connection: ApiServerConnection, path: string): Promise<PodList> =>
  (await (await send(connection, { method: 'GET', path })).json()) as PodList;

/** Returns the response body. @throws {ApiException} for an error response, as the generated client does */
async function send(
  { access, signal }: ApiServerConnection,
  request: Pick<Dispatcher.RequestOptions, 'method' | 'path' | 'headers' | 'body'>,
): Promise<Dispatcher.ResponseData['body']> {
  const pool = apiServerConnectionPool(access);
  const { statusCode, headers, body } = await pool.request({ ...request, origin: access.server, signal });
  if (statusCode < 300) return body;
  const action = `${request.method} ${request.path}`;
  throw new ApiException(statusCode, action, await body.text(), headers as Record<string, string>);
}

const sorted = (pods: readonly InstancePod[]): InstancePod[] => pods.toSorted((a, b) => a.number - b.number);

export function instancePodOf({ metadata, spec, status }: V1Pod): InstancePod {
  const labels = metadata?.labels ?? {};
  const templateHash = INSTANCE_NUMBER_LABEL in labels ? undefined : labels[TEMPLATE_HASH_LABEL];
  // An init container that keeps failing may be waiting for something, so its restarts do not count.
  const statuses = status?.containerStatuses ?? [];
  const isUp =
    status?.conditions?.some((one) => one.type === 'ContainersReady' && one.status === 'True') === true;
  return {
    namespace: metadata?.namespace ?? '',
    name: metadata?.name ?? '',
    uid: metadata?.uid ?? '',
    number: templateHash
      ? deploymentPodNumber(templateHash, status?.podIP)
      : Number(labels[INSTANCE_NUMBER_LABEL] ?? metadata?.name?.split('-').at(-1)),
    generation: templateHash ? WHOLE_DEPLOYMENT : Number(labels[GENERATION_LABEL] ?? 0),
    labels,
    node: spec?.nodeName ?? '',
    ip: status?.podIP ?? '',
    createdAt: new Date(metadata?.creationTimestamp ?? 0).getTime(),
    isLeaving: metadata?.deletionTimestamp !== undefined,
    isWithdrawn: metadata?.annotations?.[DEREGISTERED_ANNOTATION] !== undefined,
    withdrawnBy: metadata?.annotations?.[DEREGISTERED_ANNOTATION],
    isUp,
    lacksImage: [...statuses, ...(status?.initContainerStatuses ?? [])].some(({ state }) =>
      IMAGE_PULL_FAILURES.includes(state?.waiting?.reason ?? ''),
    ),
    restarts: Math.max(0, ...statuses.map(({ restartCount }) => restartCount)),
    status: status ?? {},
  };
}
