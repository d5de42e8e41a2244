/** How a simulated pod calls the Service that its variable `UPSTREAM` names. Without kube-proxy, it reads the endpoints itself. */
import type { V1EndpointSlice, V1Pod } from '@kubernetes/client-node';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { mapAt } from '../../domain/applications/references.ts';

/** kube-proxy also follows a change of the endpoints within about a second. */
const CACHE_MS = 1_000;
const ENDPOINT_SLICES = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice' };

/** Returns the address of one ready endpoint, or `undefined` if the Service has none. */
export type Upstream = () => Promise<string | undefined>;

export class Upstreams {
  readonly #api: ReturnType<typeof createKubernetesObjectClient>;
  /** By namespace and Service. */
  readonly #cache = new Map<string, Promise<string[]>>();

  constructor(access: KubernetesAccess, signal: AbortSignal) {
    this.#api = createKubernetesObjectClient(access, signal);
  }

  /** The variable can come from a ConfigMap, which is read once, as when a container starts. */
  async of({ metadata: { namespace = '' } = {}, spec }: V1Pod): Promise<Upstream | undefined> {
    const variable = spec?.containers[0]?.env?.find(({ name }) => name === 'UPSTREAM');
    if (variable === undefined) return undefined;
    const { name = '', key = '' } = variable.valueFrom?.configMapKeyRef ?? {};
    const settings = name && (await this.#api.read({ apiVersion: 'v1', kind: 'ConfigMap', namespace, name }));
    const service = variable.value ?? String(mapAt(settings, 'data')[key]);
    return async () => {
      const addresses = await this.#addressesOf(namespace, service);
      return addresses[Math.floor(Math.random() * addresses.length)];
    };
  }

  #addressesOf(namespace: string, service: string): Promise<string[]> {
    const key = `${namespace}/${service}`;
    const cached = this.#cache.get(key);
    if (cached) return cached;
    const addresses = this.#api
      .list({ ...ENDPOINT_SLICES, namespace }, `kubernetes.io/service-name=${service}`)
      .then((slices) => (slices as unknown as V1EndpointSlice[]).flatMap(readyAddressesOf));
    this.#cache.set(key, addresses);
    setTimeout(() => this.#cache.delete(key), CACHE_MS).unref();
    return addresses;
  }
}

const readyAddressesOf = ({ ports, endpoints }: V1EndpointSlice): string[] =>
  (endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready)
    .map(({ addresses }) => `${addresses[0]}:${ports?.[0]?.port}`);
