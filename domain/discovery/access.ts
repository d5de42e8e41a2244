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

/** Who may do what in the discovery etcd. A user is the common name of a certificate of the authority `discovery`. */
export interface DiscoveryUser {
  readonly name: string;
  readonly grants: readonly Grant[];
}

export interface Grant {
  /** A key, or with a slash at its end everything below it. */
  readonly key: string;
  readonly permission: 'Read' | 'Write' | 'Readwrite';
}

/** The zone worker's: etcd lets no other user manage users. */
export const ROOT_USER = 'root';

/**
 * A worker writes below its own prefix and sees nothing else.
 *
 * @param isRouting it has a router, which reads what those of borders do
 */
export const nodeUser = (node: string, isRouting = false): DiscoveryUser => ({
  name: `node:${node}`,
  grants: [
    { key: nodePrefix(node), permission: 'Readwrite' },
    ...(isRouting ? [...ROUTED, { key: nodeRouterKey(node), permission: 'Readwrite' } as const] : []),
  ],
});

/** What a router routes by. */
const ROUTED: readonly Grant[] = [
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

/** The name server sees nothing but names. */
export const namesUser = (instanceId: string): DiscoveryUser => ({
  name: `names:${instanceId}`,
  grants: [{ key: NAMES, permission: 'Read' }],
});

export const routerUser = (instanceId: string): DiscoveryUser => ({
  name: `router:${instanceId}`,
  grants: [
    ...ROUTED,
    { key: routerKey(instanceId), permission: 'Readwrite' },
    // For certificates of public names, which are ordered once all routers can answer for them.
    { key: HTTPS, permission: 'Readwrite' },
    { key: ROUTERS, permission: 'Read' },
  ],
});

/**
 * All instances of a service: what one of them locks is locked for the others.
 *
 * @param isOverfull it keeps too much there to write any more
 */
export const serviceUser = (service: string, isOverfull = false): DiscoveryUser => ({
  name: `service:${service}`,
  grants: [
    { key: coordinationPrefix(service), permission: isOverfull ? 'Read' : 'Readwrite' },
    { key: GROUPS, permission: 'Read' },
  ],
});

/** Everything that the check of routers looks at lies below these. */
export const ROUTER_RANGES = [BORDERS, ROUTERS] as const;
