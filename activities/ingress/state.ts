/** Reads what decides the routes of Ingresses: the cluster's objects, and the routing table. */
import type { Etcd3 } from 'etcd3';
import {
  type IngressTable,
  type IngressBackend,
  parseIngressTable,
} from '../../domain/discovery/ingress-table.ts';
import type { Definitions } from '../../domain/ingress/backends.ts';
import {
  INGRESS_TABLE_PREFIX,
  DEFINITIONS_PREFIX,
  SERVICES_PREFIX,
  ROUTER_REPORTS_PREFIX,
  INGRESS_CHANGED_KEY,
} from '../../domain/discovery/keys.ts';
import { readEtcdKeysWithPrefix } from '../cloud/etcd/discovery.ts';
import { ingressServerLister, servicePortKey } from '../../domain/discovery/ingress-servers.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import { routerReportSchema, definitionSchema, type IngressSummary } from '../../domain/discovery/values.ts';
import type { KubernetesObjectClient } from '../cloud/kubernetes/objects-api.ts';
import { type IngressObjects, INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import { routeText } from '../../domain/ingress/routes.ts';
import { readServices, routeWeights } from '../../domain/discovery/layout.ts';

export interface IngressState {
  readonly table: IngressTable;
  /** The revision of the table's last change. Absent until the ingress controller has written it. */
  readonly revision: number | undefined;
  readonly definitions: Definitions;
  /** The addresses that get the requests of a backend. */
  readonly endpointsOf: (backend: IngressBackend) => string[];
  /** The addresses that get the requests of a service. */
  readonly instancesOf: (service: string) => string[];
  /** By border, the revision of the table that its router has loaded. A dead border is left out. */
  readonly loaded: ReadonlyMap<string, number>;
}

export async function readIngressState(client: Etcd3): Promise<IngressState> {
  const prefixes = [INGRESS_TABLE_PREFIX, DEFINITIONS_PREFIX, SERVICES_PREFIX, ROUTER_REPORTS_PREFIX];
  const [table = [], definitions = [], services = [], reports = []] = await Promise.all(
    prefixes.map(async (prefix) => (await readEtcdKeysWithPrefix(client, prefix)).entries),
  );
  const [changed] = (await client.get(INGRESS_CHANGED_KEY).exec()).kvs;
  const routes = readServices(services).services;
  const serversOf = ingressServerLister(routes);
  const routers = parseEtcdEntries(reports, ROUTER_REPORTS_PREFIX, routerReportSchema, []);
  return {
    table: parseIngressTable(table),
    revision: changed && Number(changed.mod_revision),
    definitions: parseEtcdEntries(definitions, DEFINITIONS_PREFIX, definitionSchema, []),
    endpointsOf: (backend) =>
      serversOf(backend).flatMap(({ address, weight }) => (weight > 0 ? address : [])),
    instancesOf(service) {
      const route = routes.get(service);
      return route ? [...routeWeights(route).keys()].flatMap((number) => route.hosts[number] ?? []) : [];
    },
    loaded: new Map([...routers].map(([border, { ingressRevision = 0 }]) => [border, ingressRevision])),
  };
}

/** Leaves out the EndpointSlices. @param namespaces those whose pods are read */
export async function readIngressObjects(
  api: KubernetesObjectClient,
  namespaces: readonly string[],
): Promise<IngressObjects> {
  const { ingresses, ingressclasses, services, pods } = INGRESS_SOURCES;
  const [allIngresses, allClasses, allServices, ...somePods] = await Promise.all([
    api.list(ingresses),
    api.list(ingressclasses),
    api.list(services),
    ...[...new Set(namespaces)].map((namespace) => api.list({ ...pods, namespace }, pods.labelSelector)),
  ]);
  return {
    ingresses: ingresses.schema.array().parse(allIngresses),
    ingressclasses: ingressclasses.schema.array().parse(allClasses),
    services: services.schema.array().parse(allServices),
    pods: pods.schema.array().parse(somePods.flat()),
    endpointslices: [],
  };
}

export const summarizeIngresses = ({ table, endpointsOf }: IngressState): IngressSummary[] =>
  [...table.ingresses].map(([ingress, { routes, problems }]) => ({
    ingress,
    services: [
      ...new Set(
        routes
          .flatMap(({ backend = '' }) => table.backends.get(backend)?.versions ?? [])
          .map(({ service }) => service),
      ),
    ],
    problems,
    routes: routes.flatMap((route) => {
      const backend = table.backends.get(route.backend ?? '');
      return backend
        ? {
            route: routeText(route),
            backend: servicePortKey(backend),
            endpoints: endpointsOf(backend).length,
          }
        : [];
    }),
  }));
