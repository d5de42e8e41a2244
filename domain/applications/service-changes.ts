/** Splits the change of a Kubernetes Service into what old pods can serve, and what must wait for the new pods. */
import { isEqualJson } from '../hash.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { valueAt } from '../unknown-values.ts';
import type { BundledObject } from './bundle.ts';
import { mapAt, selects } from './references.ts';

export interface Port {
  readonly name?: string | undefined;
  readonly port: number;
  readonly protocol?: string;
  readonly targetPort?: number | string;
  readonly nodePort?: number | undefined;
}

export const portsOf = (service: KubernetesObject): readonly Port[] =>
  (valueAt(service, 'spec.ports') ?? []) as readonly Port[];
export const idOf = ({ port, protocol = 'TCP' }: Port): string => `${protocol.toLowerCase()}-${port}`;
const routeOf = (one: Port): string => `${idOf(one)} ${one.targetPort ?? one.port}`;

export const withPorts = (service: BundledObject, ports: readonly Port[] | undefined): BundledObject =>
  ports
    ? { ...service, content: { ...service.content, spec: { ...mapAt(service.content, 'spec'), ports } } }
    : service;

/** True if the change selects other pods, or closes or redirects a port. */
export const takesEndpoints = (live: KubernetesObject, wanted: KubernetesObject): boolean =>
  !isEqualJson(valueAt(live, 'spec.selector'), valueAt(wanted, 'spec.selector')) ||
  portsOf(live).some((one) => !portsOf(wanted).map(routeOf).includes(routeOf(one)));

/** True if the changed Service no longer selects a workload's old pods, or sends one of its ports to a port that they may lack. */
export function abandonsPods(
  live: KubernetesObject,
  wanted: KubernetesObject,
  workload: KubernetesObject,
): boolean {
  const declared = [valueAt(workload, 'spec.template.spec.containers') ?? []]
    .flat()
    .flatMap((one) => valueAt(one, 'ports') ?? []);
  const numberOf = ({ port, targetPort = port }: Port): unknown =>
    typeof targetPort === 'number'
      ? targetPort
      : valueAt(
          declared.find((one) => valueAt(one, 'name') === targetPort),
          'containerPort',
        );
  const isRedirected = (old: Port): boolean =>
    portsOf(wanted).some((one) => idOf(one) === idOf(old) && numberOf(one) !== numberOf(old));
  return selects(live, workload) && (!selects(wanted, workload) || portsOf(live).some(isRedirected));
}

/** The live ports and the added ones, or `undefined` if none is added. Several ports need distinct names. */
export function portsWithAdditions(live: KubernetesObject, wanted: KubernetesObject): Port[] | undefined {
  const old = portsOf(live).map((one) => ({ ...one, name: one.name ?? idOf(one) }));
  const added = portsOf(wanted)
    .filter((one) => !old.map(idOf).includes(idOf(one)))
    .map((one) => ({
      ...one,
      name: one.name === undefined || old.some(({ name }) => name === one.name) ? idOf(one) : one.name,
      nodePort: old.some(({ nodePort }) => nodePort === one.nodePort) ? undefined : one.nodePort,
    }));
  return added.length === 0 ? undefined : [...old, ...added];
}

/** The kinds that decide where requests go. A failed release puts them back together, before it asks the user. */
export const steersTraffic = ({ apiVersion, kind }: Pick<KubernetesObject, 'apiVersion' | 'kind'>): boolean =>
  (apiVersion === 'v1' && kind === 'Service') || /^(gateway\.)?networking\.k8s\.io\//.test(apiVersion);

/** True for an Ingress or a Gateway API route that sends requests to the Service. */
export function routesTo(route: KubernetesObject, service: string): boolean {
  const names = (value: unknown, parent: string): boolean =>
    Array.isArray(value)
      ? value.some((item) => names(item, parent))
      : (/^(service|backendRefs)$/.test(parent) && valueAt(value, 'name') === service) ||
        (value instanceof Object && Object.entries(value).some(([key, item]) => names(item, key)));
  return steersTraffic(route) && names(route['spec'], '');
}
