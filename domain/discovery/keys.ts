/** Keys of the discovery etcd. Routers read the keys below `/services/`: scheme, hosts and host_port. */
export const MEMBERS = '/members/';
export const BORDERS = '/borders/';
export const DEFINITIONS = '/definitions/';
/** `/groups/<service>` lists the hosts that a service is placed on, whether or not they are up. */
export const GROUPS = '/groups/';
export const NODES = '/nodes/';
export const SERVICES = '/services/';
export const ROUTERS = '/routers/';
/** Reports of the routers on worker nodes. They have leases, so rolls do not wait for a router that is gone. */
export const NODE_ROUTERS = '/node-routers/';
/** The zone's DNS records in SkyDNS layout, which CoreDNS reads. */
export const NAMES = '/skydns/';
/** The status of public certificates, and the lock for ordering them. */
export const HTTPS = '/https/';
export const HTTPS_NAMES = `${HTTPS}names/`;
/** Host names whose certificate was issued recently. The keys expire by etcd's clock. */
export const HTTPS_RENEWED = `${HTTPS}renewed/`;
/** The key thumbprint of the ACME account, with which any router can answer any challenge. */
export const HTTPS_ACCOUNT = `${HTTPS}account`;
/** The lock of the border that is ordering certificates. It has a lease. */
export const HTTPS_ORDER_LOCK = `${HTTPS}turn`;
/** The services' own data: locks, elections and small values. */
const COORDINATION = '/coordination/';
/** Services that are over their storage quota and cannot write. */
export const OVERFULL = '/overfull/';
export const FROZEN = '/projector/frozen/';
/** What the projector skipped, and why: a list of `Problem`. */
export const PROBLEMS_KEY = '/projector/problems';
/** Written with every change below `/services/`, so its revision is that of the last change, including deletions. */
export const CHANGED_KEY = '/projector/changed';

/** The exclusive `range_end` for a prefix that ends with a slash. */
export const prefixRangeEnd = (prefix: string): string => `${prefix.slice(0, -1)}0`;

export const memberKey = (node: string): string => `${MEMBERS}${node}`;
export const borderKey = (instanceId: string): string => `${BORDERS}${instanceId}`;
export const definitionKey = (service: string): string => `${DEFINITIONS}${service}`;
export const routerKey = (instanceId: string): string => `${ROUTERS}${instanceId}`;
export const nodeRouterKey = (node: string): string => `${NODE_ROUTERS}${node}`;
export const overfullKey = (service: string): string => `${OVERFULL}${service}`;
export const frozenKey = (service: string): string => `${FROZEN}${service}`;
export const nodePrefix = (node: string): string => `${NODES}${node}/`;
/** Exists while the node's agent holds its lease. A missing instance was deregistered only if this key exists. */
export const agentKey = (node: string): string => `${nodePrefix(node)}agent`;
export const instanceRegistrationKey = (node: string, service: string, number: number): string =>
  `${nodePrefix(node)}${service}/${number}`;
export const coordinationPrefix = (service: string): string => `${COORDINATION}${service}/`;
export const servicePrefix = (service: string): string => `${SERVICES}${service}/`;

/** A DNS label that leaves room for the number and generation in the names of pods. */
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
  if (!key.startsWith(NODES)) return malformed(`it is not below ${NODES}`);
  const [node = '', service, number, ...more] = key.slice(NODES.length).split('/');
  if (!NODE_NAME.test(node)) return malformed(`"${node}" is not the name of a node`);
  if (service === 'agent' && number === undefined) return { kind: 'agent', node };
  if (service === undefined || number === undefined || more.length > 0)
    return malformed(`expected ${NODES}<node>/<service>/<number>`);
  if (!SERVICE_NAME.test(service)) return malformed(`"${service}" is not the name of a service`);
  if (!INSTANCE_NUMBER.test(number)) return malformed(`"${number}" is not the number of an instance`);
  return { kind: 'instance', node, service, number: Number(number) };
}
