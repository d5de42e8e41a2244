/** Keys of the discovery etcd. Routers read the keys below `/services/`: scheme, hosts and host_port. */
export const MEMBERS_PREFIX = '/members/';
export const BORDERS_PREFIX = '/borders/';
export const DEFINITIONS_PREFIX = '/definitions/';
/** `/groups/<service>` lists the hosts that a service is placed on, whether or not they are up. */
export const PLACEMENT_GROUPS_PREFIX = '/groups/';
export const DRAIN_LOCKS_PREFIX = '/drain-locks/';
export const NODES_PREFIX = '/nodes/';
export const SERVICES_PREFIX = '/services/';
export const ROUTER_REPORTS_PREFIX = '/routers/';
/** The key prefix for status reports of routers on worker nodes. The keys have leases, so they expire with a router. */
export const NODE_ROUTER_REPORTS_PREFIX = '/node-routers/';
/** The zone's DNS records in SkyDNS layout, which CoreDNS reads. */
export const DNS_RECORDS_PREFIX = '/skydns/';
/** The key prefix for the status of public certificates and for the lock on ordering them. */
export const HTTPS_PREFIX = '/https/';
export const CERTIFICATE_STATUS_PREFIX = `${HTTPS_PREFIX}names/`;
/** Host names whose certificate was issued recently. The keys expire by etcd's clock. */
export const RECENTLY_RENEWED_PREFIX = `${HTTPS_PREFIX}renewed/`;
/** The key thumbprint of the ACME account, with which any router can answer any challenge. */
export const ACME_ACCOUNT_KEY = `${HTTPS_PREFIX}account`;
/** The key of the lock that a border holds, under an etcd lease, while it orders certificates. */
export const CERTIFICATE_ORDER_LOCK_KEY = `${HTTPS_PREFIX}turn`;
/** The key prefix for data that services store themselves: locks, leader elections and small values. */
const COORDINATION = '/coordination/';
/** The key prefix that marks services that are over their storage quota and cannot write. */
export const OVER_QUOTA_PREFIX = '/overfull/';
export const STALE_ROUTES_PREFIX = '/projector/frozen/';
/** Rolls write each service's traffic split here. It lies below a prefix that the projectors of every release may read. */
export const TRAFFIC_SPLITS_PREFIX = '/projector/traffic/';
/** The key that lists the entries that were skipped when the routing table was built, each with the reason. */
export const ROUTING_PROBLEMS_KEY = '/projector/problems';
/** A key that is written with every change below `/services/`. Its revision dates the last change or deletion. */
export const ROUTING_CHANGED_KEY = '/projector/changed';

export const INGRESS_PREFIX = '/ingress/';
/** The routes of Kubernetes Ingresses, and their backends. */
export const INGRESS_TABLE_PREFIX = `${INGRESS_PREFIX}table/`;
export const INGRESS_ROUTES_PREFIX = `${INGRESS_TABLE_PREFIX}routes/`;
export const INGRESS_BACKENDS_PREFIX = `${INGRESS_TABLE_PREFIX}backends/`;
/** The certificates and private keys from the Secrets that Ingresses name, by digest. */
export const INGRESS_CERTIFICATES_PREFIX = `${INGRESS_PREFIX}certificates/`;
/** A key that is written after each complete change of the routes of Ingresses. */
export const INGRESS_CHANGED_KEY = `${INGRESS_PREFIX}changed`;
/** The lock of the border whose ingress controller writes. */
export const INGRESS_LOCK_KEY = `${INGRESS_PREFIX}lock`;
/** Each border's ingress controller keeps a key here, named after its instance id, under its lease. */
export const INGRESS_CONTROLLERS_PREFIX = `${INGRESS_PREFIX}controllers/`;

/** A release writes a key here, under a lease, to have the borders' routers count the requests of Ingresses and of published services. */
export const COUNTED_ROUTES_PREFIX = `${INGRESS_PREFIX}counted/`;

/** The exclusive `range_end` for a prefix that ends with a slash. */
export const prefixRangeEnd = (prefix: string): string => `${prefix.slice(0, -1)}0`;

export const discoveryMemberKey = (node: string): string => `${MEMBERS_PREFIX}${node}`;
export const borderKey = (instanceId: string): string => `${BORDERS_PREFIX}${instanceId}`;
export const routingDefinitionKey = (service: string): string => `${DEFINITIONS_PREFIX}${service}`;
export const routerReportKey = (instanceId: string): string => `${ROUTER_REPORTS_PREFIX}${instanceId}`;
export const nodeRouterReportKey = (node: string): string => `${NODE_ROUTER_REPORTS_PREFIX}${node}`;
export const overQuotaKey = (service: string): string => `${OVER_QUOTA_PREFIX}${service}`;
export const staleRoutesKey = (service: string): string => `${STALE_ROUTES_PREFIX}${service}`;
export const trafficSplitKey = (service: string): string => `${TRAFFIC_SPLITS_PREFIX}${service}`;
export const nodePrefix = (node: string): string => `${NODES_PREFIX}${node}/`;
/**
 * Returns the key that exists while a node's agent holds its etcd lease. It distinguishes a service instance that was
 * deregistered (the key exists) from one whose registration expired with the lease.
 */
export const agentLivenessKey = (node: string): string => `${nodePrefix(node)}agent`;
export const instanceRegistrationKey = (node: string, service: string, number: number): string =>
  `${nodePrefix(node)}${service}/${number}`;
export const serviceCoordinationKeyPrefix = (service: string): string => `${COORDINATION}${service}/`;
export const servicePrefix = (service: string): string => `${SERVICES_PREFIX}${service}/`;

/** Matches a service name: a DNS label short enough for pod names, which append a number and a generation. */
export const SERVICE_NAME = /^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/;
export const INSTANCE_NUMBER = /^(0|[1-9]\d{0,8})$/;
const NODE_NAME = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/;

export type NodeKey =
  | { readonly kind: 'agent'; readonly node: string }
  | { readonly kind: 'instance'; readonly node: string; readonly service: string; readonly number: number }
  | { readonly kind: 'malformed'; readonly reason: string };

const malformed = (reason: string): NodeKey => ({ kind: 'malformed', reason });

/** Parses a key below `/nodes/`. Nodes write these keys themselves, so they are untrusted. */
export function parseNodeKey(key: string): NodeKey {
  if (!key.startsWith(NODES_PREFIX)) return malformed(`it is not below ${NODES_PREFIX}`);
  const [node = '', service, number, ...more] = key.slice(NODES_PREFIX.length).split('/');
  if (!NODE_NAME.test(node)) return malformed(`"${node}" is not the name of a node`);
  if (service === 'agent' && number === undefined) return { kind: 'agent', node };
  if (service === undefined || number === undefined || more.length > 0)
    return malformed(`expected ${NODES_PREFIX}<node>/<service>/<number>`);
  if (!SERVICE_NAME.test(service)) return malformed(`"${service}" is not the name of a service`);
  if (!INSTANCE_NUMBER.test(number)) return malformed(`"${number}" is not the number of an instance`);
  return { kind: 'instance', node, service, number: Number(number) };
}
