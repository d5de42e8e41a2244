import {
  BORDERS_PREFIX,
  ROUTING_CHANGED_KEY,
  serviceCoordinationKeyPrefix,
  DEFINITIONS_PREFIX,
  PLACEMENT_GROUPS_PREFIX,
  HTTPS_PREFIX,
  MEMBERS_PREFIX,
  DNS_RECORDS_PREFIX,
  NODES_PREFIX,
  nodePrefix,
  nodeRouterReportKey,
  ROUTER_REPORTS_PREFIX,
  routerReportKey,
  SERVICES_PREFIX,
  INGRESS_PREFIX,
} from './keys.ts';

/**
 * A user of the discovery etcd and its permissions. Its name is the common name of a certificate from the `discovery`
 * CA.
 */
export interface DiscoveryUser {
  readonly name: string;
  readonly grants: readonly EtcdKeyGrant[];
}

export interface EtcdKeyGrant {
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
    ...(isRouting
      ? [...ROUTING_GRANTS, { key: nodeRouterReportKey(node), permission: 'Readwrite' } as const]
      : []),
  ],
});

/** The keys from which a router builds its configuration. */
const ROUTING_GRANTS: readonly EtcdKeyGrant[] = [
  { key: SERVICES_PREFIX, permission: 'Read' },
  { key: ROUTING_CHANGED_KEY, permission: 'Read' },
];

export const routingTableWriterEtcdUser = (instanceId: string): DiscoveryUser => ({
  name: `projector:${instanceId}`,
  grants: [
    ...[MEMBERS_PREFIX, BORDERS_PREFIX, DEFINITIONS_PREFIX, NODES_PREFIX].map(
      (key) => ({ key, permission: 'Read' }) as const,
    ),
    { key: SERVICES_PREFIX, permission: 'Readwrite' },
    { key: '/projector/', permission: 'Readwrite' },
    { key: DNS_RECORDS_PREFIX, permission: 'Readwrite' },
  ],
});

/** Returns the etcd user of the zone's DNS server, which can read only the DNS records. */
export const dnsServerUser = (instanceId: string): DiscoveryUser => ({
  name: `names:${instanceId}`,
  grants: [{ key: DNS_RECORDS_PREFIX, permission: 'Read' }],
});

export const routerUser = (instanceId: string): DiscoveryUser => ({
  name: `router:${instanceId}`,
  grants: [
    ...ROUTING_GRANTS,
    { key: routerReportKey(instanceId), permission: 'Readwrite' },
    // Public certificates are ordered only once all routers can answer the ACME challenge.
    { key: HTTPS_PREFIX, permission: 'Readwrite' },
    { key: ROUTER_REPORTS_PREFIX, permission: 'Read' },
    { key: INGRESS_PREFIX, permission: 'Read' },
  ],
});

export const ingressControllerUser = (instanceId: string): DiscoveryUser => ({
  name: `ingress:${instanceId}`,
  grants: [
    { key: DEFINITIONS_PREFIX, permission: 'Read' },
    { key: INGRESS_PREFIX, permission: 'Readwrite' },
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
    { key: serviceCoordinationKeyPrefix(service), permission: isOverfull ? 'Read' : 'Readwrite' },
    { key: PLACEMENT_GROUPS_PREFIX, permission: 'Read' },
  ],
});
