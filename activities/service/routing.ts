import type { IKeyValue, IRangeResponse } from 'etcd3';
import { routeMatchesDefinition } from '../../domain/discovery/claims.ts';
import {
  BORDERS_PREFIX,
  ROUTING_CHANGED_KEY,
  routingDefinitionKey,
  prefixRangeEnd,
  staleRoutesKey,
  NODE_ROUTER_REPORTS_PREFIX,
  ROUTING_PROBLEMS_KEY,
  ROUTER_REPORTS_PREFIX,
  servicePrefix,
} from '../../domain/discovery/keys.ts';
import { readServices, routeWeights } from '../../domain/discovery/layout.ts';
import {
  borderSchema,
  definitionSchema,
  skippedKeySchema,
  routerReportSchema,
  type RoutingDefinition,
  type RouterReport,
  type ServiceRoute,
} from '../../domain/discovery/values.ts';
import { parse } from '../../domain/input/parse.ts';
import { refuseNewerFormat } from '../../domain/store/formats.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import type { TrafficSplit } from '../../domain/discovery/traffic.ts';
import { isBorderDead } from './dead-machines.ts';

/** A consistent snapshot, from the discovery etcd, of a service's routing data and each router's progress. */
export interface ServiceRouting {
  readonly service: string;
  readonly traffic: TrafficSplit | undefined;
  /** The registered instances to which the traffic split gives no traffic. */
  readonly standby?: ReadonlySet<number>;
  /** The addresses of the registered instances, by instance number. */
  readonly hosts: ReadonlyMap<number, string>;
  /** The instances with static endpoints that fail their health check. Routers still send them requests. */
  readonly unready?: readonly number[];
  /** Revision of the last change to the data that routers read. */
  readonly revision: number;
  /** When the service lost all its registrations in discovery, if it has. Routers then keep its last known routes. */
  readonly frozenSince: string | undefined;
  /**
   * Router reports by machine. Every border that is not dead is included, with `undefined` if its router does not report. Worker nodes
   * are only included if they report: a removed node routes nothing, and a new one starts with current data.
   */
  readonly routers: ReadonlyMap<string, RouterReport | undefined>;
  /** The keys of `routers` that are worker nodes. */
  readonly nodeRouters?: ReadonlySet<string>;
  readonly definition: RoutingDefinition | undefined;
  /** Why routers cannot route to the service as defined, or `undefined` if they can. */
  readonly unreached: string | undefined;
}

export const etcdPrefixRange = (prefix: string) => ({
  key: Buffer.from(prefix),
  range_end: Buffer.from(prefixRangeEnd(prefix)),
});
const exactly = (key: string) => ({ key: Buffer.from(key) });

/**
 * Reads a service's registered instances, its definition and the routers' status from the discovery etcd.
 *
 * @throws {InvalidInput} if the service's definition is unreadable, which must not be mistaken for a missing one
 */
export const readServiceRouting = (access: EtcdAccess, service: string): Promise<ServiceRouting> =>
  withDiscoveryEtcd(access, async (client) => {
    const ranges = [
      etcdPrefixRange(servicePrefix(service)),
      exactly(ROUTING_CHANGED_KEY),
      exactly(staleRoutesKey(service)),
      etcdPrefixRange(BORDERS_PREFIX),
      etcdPrefixRange(ROUTER_REPORTS_PREFIX),
      exactly(routingDefinitionKey(service)),
      exactly(ROUTING_PROBLEMS_KEY),
      etcdPrefixRange(NODE_ROUTER_REPORTS_PREFIX),
    ];
    const { responses } = await client.kv.txn({
      compare: [],
      success: ranges.map((request_range) => ({ request_range })),
      failure: [],
    });
    const [serviceEntries, changed, frozen, borders, routers, defined, problems, nodes] = responses.map(
      (one) => (one.response_range as IRangeResponse).kvs,
    );
    const reports = reportsIn(routers);
    const nodeReports = reportsIn(nodes);
    const view = readServices((serviceEntries ?? []).map(textsOf)).services.get(service);
    const definition = defined?.[0] && definitionOf(service, defined[0].value.toString());
    return {
      service,
      traffic: view?.traffic,
      standby: standbyInstances(view),
      hosts: new Map(Object.entries(view?.hosts ?? {}).map(([number, address]) => [Number(number), address])),
      unready: Object.keys(view?.unready ?? {}).map(Number),
      revision: Number(changed?.[0]?.mod_revision ?? 0),
      frozenSince: frozen?.[0] && sinceOf(frozen[0].value.toString()),
      routers: new Map([
        ...(await withoutDeadBorders(borders ?? [], reports)).map(
          ({ key }) => [lastOf(key), reports.get(lastOf(key))] as const,
        ),
        ...nodeReports,
      ]),
      nodeRouters: new Set(nodeReports.keys()),
      definition,
      unreached: routeMatchesDefinition(definition, view)
        ? portConflict(service, definition?.hostPort, new Map([...reports, ...nodeReports]))
        : reasonOf(service, problems?.[0]?.value.toString()),
    };
  });

async function withoutDeadBorders(
  borders: readonly IKeyValue[],
  reports: ServiceRouting['routers'],
): Promise<readonly IKeyValue[]> {
  if (reports.size === 0) return borders;
  const areDead = await Promise.all(
    borders.map(async ({ key, value }) => {
      const address = borderSchema.safeParse(parseJsonOrText(value.toString())).data?.privateIp;
      return !reports.has(lastOf(key)) && address !== undefined && isBorderDead(address);
    }),
  );
  return borders.filter((_, at) => !areDead[at]);
}

function standbyInstances(view: ServiceRoute | undefined): ReadonlySet<number> {
  const weights = view && routeWeights(view);
  const registered = Object.keys({ ...view?.hosts, ...view?.unready }).map(Number);
  return new Set(registered.filter((number) => !weights?.has(number)));
}

const textsOf = ({ key, value }: IKeyValue) => ({ key: key.toString(), value: value.toString() });

const reportsIn = (entries: readonly IKeyValue[] = []): ReadonlyMap<string, RouterReport | undefined> =>
  new Map(entries.map(({ key, value }) => [lastOf(key), reportOf(value.toString())]));

/** Returns a wait reason if a router cannot listen on the service's port. */
function portConflict(
  service: string,
  port: number | undefined,
  reports: ReadonlyMap<string, RouterReport | undefined>,
): string | undefined {
  const router = [...reports].find(([, report]) => port !== undefined && report?.taken?.includes(port));
  return (
    router &&
    `waiting until HAProxy routers can serve "${service}": port ${port} is already in use on ${router[0]}`
  );
}

/** Explains why routers lack a service's definition, from the problems that the discovery projector has reported. */
function reasonOf(service: string, problems = '[]'): string {
  const known = skippedKeySchema.array().safeParse(parseJsonOrText(problems)).data ?? [];
  const own = known.filter(({ key }) => key === routingDefinitionKey(service)).map(({ reason }) => reason);
  const why = own.join('; ') || 'the border agent has not written the definition to the routing table yet';
  return `waiting until HAProxy routers load the definition of "${service}": ${why}`;
}

const lastOf = (key: Buffer | string): string => key.toString().split('/').at(-1) ?? '';

function definitionOf(service: string, text: string): RoutingDefinition {
  const value = parseJsonOrText(text);
  const what = `definition "${routingDefinitionKey(service)}"`;
  refuseNewerFormat(value, what);
  return parse(definitionSchema, value, what);
}

/** Parses JSON. Returns invalid JSON as a plain string, which then fails schema validation. */
export function parseJsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Parses a router's status report. An unreadable one counts as missing, so the router is not taken as up to date. */
const reportOf = (text: string): RouterReport | undefined =>
  routerReportSchema.safeParse(parseJsonOrText(text)).data;

function sinceOf(text: string): string {
  try {
    return String((JSON.parse(text) as { since?: unknown }).since ?? 'some time');
  } catch {
    return 'some time';
  }
}

/** True if routers may send requests to an instance, so that it must be drained before it stops. */
export const isInRouters = ({ hosts, unready = [], standby }: ServiceRouting, number: number): boolean =>
  (hosts.has(number) || unready.includes(number)) && !standby?.has(number);

/** Returns true if the registered address is the pod's IP. A node could register an instance that it does not run. */
export const registeredAddressMatchesPodIp = (ip: string, host: string | undefined): boolean =>
  host?.split(':')[0] === ip;

/** Returns a message for each router that has not loaded the current revision. */
export const outdatedRouters = ({ revision, routers }: ServiceRouting): string[] =>
  describeLateRouters(routers, (report) => report.revision >= revision, `revision ${revision}`);

/** Returns a message for each router that may still have a connection to the instances, which `revision` has dropped. */
export const undrainedRouters = (
  { routers, service }: ServiceRouting,
  revision: number,
  numbers: readonly number[],
): string[] =>
  describeLateRouters(
    routers,
    ({ draining = {}, ...report }) =>
      report.revision >= revision &&
      !(Object.hasOwn(draining, service) && draining[service]?.some((one) => numbers.includes(one))),
    `the point where connections opened before revision ${revision} are closed`,
  );

function describeLateRouters(
  routers: ServiceRouting['routers'],
  isUpToDate: (report: RouterReport) => boolean,
  what: string,
): string[] {
  if (routers.size === 0) return ['no border is registered'];
  const late = [...routers].flatMap(([id, report]) => {
    if (report === undefined) return [`HAProxy router of ${id} is not reporting`];
    if (isUpToDate(report)) return [];
    return [
      `HAProxy router of ${id} is at ${report.revision}, not yet at ${what}${report.error ? `: ${report.error}` : ''}`,
    ];
  });
  // Limit the list, because there can be hundreds of nodes.
  return late.length > MAX_LISTED_ROUTERS
    ? [...late.slice(0, MAX_LISTED_ROUTERS), `${late.length - MAX_LISTED_ROUTERS} more routers`]
    : late;
}
const MAX_LISTED_ROUTERS = 10;
