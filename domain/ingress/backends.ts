/** Finds the pods behind the backends of Ingresses. */
import { blockOfTemplate, TEMPLATE_HASH_LABEL } from '../discovery/deployment-pods.ts';
import { endpointSchema, type IngressBackend, type IngressPolicy } from '../discovery/ingress-table.ts';
import { SERVICE_LABEL, type RoutingDefinition } from '../discovery/values.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { markedNamespace, namespaceMarkerRef } from '../services/kubernetes/namespace-marker.ts';
import {
  namespacedName,
  type EndpointSlice,
  type IngressObjects,
  type Pod,
  type Service,
  type WrittenBackend,
} from './objects.ts';

export type Definitions = ReadonlyMap<
  string,
  Pick<RoutingDefinition, 'scheme' | 'publicNames' | 'signIn' | 'proxy'>
>;

type ServicePort = Service['spec']['ports'][number];

/** The port of a pod to which a Service sends requests, or `undefined` if it sends none. */
export function targetPortOf(
  { spec }: Service,
  { port, targetPort }: ServicePort,
  pod: Pod,
): number | undefined {
  const selector = Object.entries(spec.selector);
  if (selector.length === 0 || selector.some(([key, value]) => pod.metadata.labels[key] !== value))
    return undefined;
  if (!targetPort || typeof targetPort === 'number') return Number(targetPort) || port;
  return [...pod.spec.containers, ...pod.spec.initContainers]
    .flatMap(({ ports }) => ports)
    .find(({ name }) => name === targetPort)?.containerPort;
}

/** The pods of one version of a service. */
interface Version {
  readonly service: string;
  readonly block: number;
  readonly pods: readonly Pod[];
}

function versionOf({ metadata: { labels } }: Pod): Omit<Version, 'pods'> {
  const hash = labels[TEMPLATE_HASH_LABEL];
  return { service: labels[SERVICE_LABEL] ?? '', block: hash ? blockOfTemplate(hash) : 0 };
}

export class BackendResolver {
  /** All backends that have been resolved, by id. */
  readonly backends = new Map<string, IngressBackend>();
  readonly #definitions: Definitions;
  readonly #services: ReadonlyMap<string, Service>;
  readonly #slices: ReadonlyMap<string, readonly EndpointSlice[]>;
  /** By namespace. */
  readonly #versions: ReadonlyMap<string | undefined, readonly Version[]>;

  constructor({ services, endpointslices, pods }: IngressObjects, definitions: Definitions) {
    this.#definitions = definitions;
    this.#services = new Map(services.map((one) => [namespacedName(one.metadata), one]));
    this.#slices = Map.groupBy(
      endpointslices.filter(({ addressType }) => addressType === 'IPv4'),
      ({ metadata }) => `${metadata.namespace}/${metadata.labels['kubernetes.io/service-name']}`,
    );
    const routed = pods.filter((pod) => this.#isRouted(pod));
    const versions = [...Map.groupBy(routed, (pod) => JSON.stringify(versionOf(pod)))]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([, all]) => ({ ...versionOf(all[0] as Pod), pods: all }));
    this.#versions = Map.groupBy(versions, (one) => one.pods[0]?.metadata.namespace);
  }

  /** Any pod can copy a service's label, but only the pods in the service's namespace are registered. */
  #isRouted(pod: Pod): boolean {
    const { service } = versionOf(pod);
    return this.#definitions.has(service) && this.namespaceOf(service) === pod.metadata.namespace;
  }

  /** The namespace of one of zonewright's services. */
  namespaceOf(service: string): string {
    return markedNamespace(this.#services.get(namespacedName(namespaceMarkerRef(service))));
  }

  /** Returns the backend's id. */
  resolve(namespace: string, { service: written }: WrittenBackend, policy: IngressPolicy): string {
    const named = {
      namespace,
      service: written?.name ?? '',
      port: written?.port.name || written?.port.number || '',
      policy,
    };
    const idOf = (more: Partial<IngressPolicy>): string => {
      const digest = sha256Hex(canonicalJson({ ...named, policy: { ...policy, ...more } }));
      return [namespace, named.service, named.port, digest.slice(0, 10)].join('_');
    };
    // Borders of two releases must arrive at the same id, in which `fallsBackToHttp` counts only to tell two backends apart.
    const usual = idOf({ fallsBackToHttp: undefined });
    const { fallsBackToHttp } = this.backends.get(usual)?.policy ?? policy;
    const id = fallsBackToHttp === policy.fallsBackToHttp ? usual : idOf({ fallsBackToHttp: true });
    if (!this.backends.has(id))
      this.backends.set(id, { ...named, versions: [], endpoints: [], ...this.#find(named) });
    return id;
  }

  #find({
    namespace,
    service: name,
    port: wanted,
  }: Pick<IngressBackend, 'namespace' | 'service' | 'port'>): Partial<IngressBackend> {
    if (name === '') return { problem: 'only a Service can be a backend' };
    if (`${namespace}/${name}` === 'default/kubernetes')
      return { problem: 'only "api" in the zone file can publish the API server' };
    const service = this.#services.get(`${namespace}/${name}`);
    if (service === undefined) return { problem: `Service "${name}" does not exist` };
    if (service.spec.type === 'ExternalName')
      return { problem: `Service "${name}" has the type ExternalName, and so no endpoints` };
    const port = service.spec.ports.find(
      (one) => one.protocol === 'TCP' && [one.name, one.port].includes(wanted),
    );
    if (port === undefined) return { problem: `Service "${name}" has no TCP port ${wanted}` };

    const selected = (this.#versions.get(namespace) ?? [])
      .map((one) => ({
        ...one,
        ports: [...new Set(one.pods.map((pod) => targetPortOf(service, port, pod)))],
      }))
      .filter(({ ports }) => ports.some(Boolean));
    const closed = selected.find((one) => this.#definitions.get(one.service)?.signIn);
    if (closed)
      return { problem: `Service "${name}" selects the pods of "${closed.service}", which requires sign-in` };
    // If the Service selects only some pods of a version, such as a leader, its endpoints say which.
    const whole = selected.filter(({ ports }) => ports.length === 1);
    const registered = new Set(whole.flatMap(({ pods }) => pods.map(({ metadata }) => metadata.name)));
    return {
      port: port.port,
      versions: whole.map((one) => ({ service: one.service, block: one.block, port: one.ports[0] ?? 0 })),
      endpoints: endpointsOf(this.#slices.get(`${namespace}/${name}`) ?? [], port, registered),
    };
  }
}

/** Like kube-proxy, this falls back to the terminating pods that still serve. */
function endpointsOf(
  slices: readonly EndpointSlice[],
  { name }: ServicePort,
  registered: ReadonlySet<string>,
): string[] {
  const all = slices.flatMap(({ ports, endpoints }) => {
    const port = ports.find((one) => one.name === name)?.port;
    return port ? endpoints.map((one) => ({ ...one, address: `${one.addresses[0]}:${port}` })) : [];
  });
  const state = all.some(({ conditions }) => conditions.ready) ? 'ready' : 'serving';
  const usable = all.filter(
    ({ conditions, targetRef }) => conditions[state] && !registered.has(targetRef?.name ?? ''),
  );
  return [...new Set(usable.map(({ address }) => address))]
    .filter((one) => endpointSchema.safeParse(one).success)
    .toSorted();
}
