import {
  BORDERS,
  CHANGED_KEY,
  coordinationPrefix,
  DEFINITIONS,
  GROUPS,
  HTTPS,
  MEMBERS,
  NAMES,
  NODES,
  nodePrefix,
  nodeRouterKey,
  ROUTERS,
  routerKey,
  SERVICES,
} from './keys.ts';

/**
 * A user of the discovery etcd and its permissions. Its name is the common name of a certificate from the `discovery`
 * CA.
 */
export interface DiscoveryUser {
  readonly name: string;
  readonly grants: readonly Grant[];
}

export interface Grant {
  /** A key, or a key prefix if it ends with a slash. */
  readonly key: string;
  readonly permission: 'Read' | 'Write' | 'Readwrite';
}

/** The user of the zone's Temporal worker. etcd allows only root to manage users. */
export const ROOT_USER = 'root';

/**
 * Returns the etcd user of a worker node, which can read and write only the keys below the node's own prefix.
 *
 * @param isRouting true if the node runs a router, which reads the same keys as the routers on borders
 */
export const nodeUser = (node: string, isRouting = false): DiscoveryUser => ({
  name: `node:${node}`,
  grants: [
    { key: nodePrefix(node), permission: 'Readwrite' },
    ...(isRouting ? [...ROUTING_GRANTS, { key: nodeRouterKey(node), permission: 'Readwrite' } as const] : []),
  ],
});

/** The keys from which a router builds its configuration. */
const ROUTING_GRANTS: readonly Grant[] = [
  { key: SERVICES, permission: 'Read' },
  { key: CHANGED_KEY, permission: 'Read' },
];

export const projectorUser = (instanceId: string): DiscoveryUser => ({
  name: `projector:${instanceId}`,
  grants: [
    ...[MEMBERS, BORDERS, DEFINITIONS, NODES].map((key) => ({ key, permission: 'Read' }) as const),
    { key: SERVICES, permission: 'Readwrite' },
    { key: '/projector/', permission: 'Readwrite' },
    { key: NAMES, permission: 'Readwrite' },
  ],
});

/** Returns the etcd user of the zone's DNS server, which can read only the DNS records. */
export const namesUser = (instanceId: string): DiscoveryUser => ({
  name: `names:${instanceId}`,
  grants: [{ key: NAMES, permission: 'Read' }],
});

export const routerUser = (instanceId: string): DiscoveryUser => ({
  name: `router:${instanceId}`,
  grants: [
    ...ROUTING_GRANTS,
    { key: routerKey(instanceId), permission: 'Readwrite' },
    // Public certificates are ordered only once all routers can answer the ACME challenge.
    { key: HTTPS, permission: 'Readwrite' },
    { key: ROUTERS, permission: 'Read' },
  ],
});

/**
 * The user that all instances of a service share, so that they can share locks.
 *
 * @param isOverfull true if the service is over its storage quota, which makes its keys read-only
 */
export const serviceUser = (service: string, isOverfull = false): DiscoveryUser => ({
  name: `service:${service}`,
  grants: [
    { key: coordinationPrefix(service), permission: isOverfull ? 'Read' : 'Readwrite' },
    { key: GROUPS, permission: 'Read' },
  ],
});
