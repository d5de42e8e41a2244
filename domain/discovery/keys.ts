/** Keys of the discovery etcd. The layout below `/services/` is what routers read: scheme, hosts, host_port. */
export const MEMBERS = '/members/';
export const BORDERS = '/borders/';
export const DEFINITIONS = '/definitions/';
/** `/groups/<service>`: the hosts that it is placed on, whether they answer or not. */
export const GROUPS = '/groups/';
export const NODES = '/nodes/';
export const SERVICES = '/services/';
export const ROUTERS = '/routers/';
/** Reports of routers on workers, under leases: one that is gone says nothing, and nobody waits for it. */
export const NODE_ROUTERS = '/node-routers/';
/** Names of the zone in the layout of SkyDNS, which CoreDNS reads. */
export const NAMES = '/skydns/';
/** Certificates of public names, and who orders them. */
export const HTTPS = '/https/';
export const HTTPS_NAMES = `${HTTPS}names/`;
/** Names that have a new certificate. etcd forgets them by its own clock. */
export const HTTPS_RENEWED = `${HTTPS}renewed/`;
/** Thumbprint of the account with the certificate authority: by it any router answers for any name. */
export const HTTPS_ACCOUNT = `${HTTPS}account`;
/** The border that orders, under a lease. */
export const HTTPS_TURN = `${HTTPS}turn`;
/** What services keep there themselves: locks, elections, small data. */
const COORDINATION = '/coordination/';
/** Services that may write nothing there any more: they keep too much. */
export const OVERFULL = '/overfull/';
export const FROZEN = '/projector/frozen/';
/** What the projector skipped, and why: a list of `Problem`. */
export const PROBLEMS_KEY = '/projector/problems';
/** Written with every change below `/services/`: its revision is that of the last change, removals included. */
export const CHANGED_KEY = '/projector/changed';

/** The first key that is not below a prefix, which ends with a slash. */
export const endOf = (prefix: string): string => `${prefix.slice(0, -1)}0`;

export const memberKey = (node: string): string => `${MEMBERS}${node}`;
export const borderKey = (instanceId: string): string => `${BORDERS}${instanceId}`;
export const definitionKey = (service: string): string => `${DEFINITIONS}${service}`;
export const routerKey = (instanceId: string): string => `${ROUTERS}${instanceId}`;
export const nodeRouterKey = (node: string): string => `${NODE_ROUTERS}${node}`;
export const overfullKey = (service: string): string => `${OVERFULL}${service}`;
export const frozenKey = (service: string): string => `${FROZEN}${service}`;
export const nodePrefix = (node: string): string => `${NODES}${node}/`;
/** Bears the lease of a node's presence and nothing else: without it the node is silent, with it what lacks was withdrawn. */
export const agentKey = (node: string): string => `${nodePrefix(node)}agent`;
export const presenceKey = (node: string, service: string, number: number): string =>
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

/** Reads a key below `/nodes/`. What a node writes there is its own business, so anything may come. */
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
