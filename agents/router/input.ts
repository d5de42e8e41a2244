/** Reads a router's input from the discovery etcd at a single revision. */
import type { Etcd3 } from 'etcd3';
import {
  ROUTING_CHANGED_KEY,
  HTTPS_PREFIX,
  ACME_ACCOUNT_KEY,
  SERVICES_PREFIX,
} from '../../domain/discovery/keys.ts';
import type { EtcdEntry, ServiceRoutes } from '../../domain/discovery/values.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';

export interface RouterInput {
  readonly services: readonly EtcdEntry[];
  /** Certificate entries; empty if the router does not serve HTTPS. */
  readonly https: readonly EtcdEntry[];
  /** Thumbprint of the ACME account key. */
  readonly thumbprint: string | undefined;
  /**
   * The revision of the last change to this input. etcd's own revision would not do: every router report raises it, so
   * routers would keep reacting to each other's reports.
   */
  readonly revision: number;
  /** Whether routing records were ever written to this etcd. If not, an empty service list must be ignored. */
  readonly isProjected: boolean;
}

/**
 * Reads the routing records and certificate entries that a router needs, at a single etcd revision.
 *
 * @param prefixes `/services/`, and the certificate prefix if the zone has HTTPS
 */
export async function readRouterInput(client: Etcd3, prefixes: readonly string[]): Promise<RouterInput> {
  const { revision, byPrefix: below } = await readEtcdPrefixSnapshot(client, prefixes);
  const { kvs } = await client.get(ROUTING_CHANGED_KEY).revision(revision).exec();
  const changed = Number(kvs[0]?.mod_revision ?? 0);
  const https = below.get(HTTPS_PREFIX) ?? [];
  const account = https.find(({ key }) => key === ACME_ACCOUNT_KEY);
  return {
    services: below.get(SERVICES_PREFIX) ?? [],
    https,
    thumbprint: account?.value,
    revision: Math.max(changed, account?.created ?? 0),
    isProjected: changed > 0,
  };
}

/** Drops the host ports that are in use, so that one service's port conflict does not block the others. */
export const withoutConflictingHostPorts = (
  services: ServiceRoutes,
  taken: readonly number[],
): ServiceRoutes =>
  new Map(
    [...services].map(([name, { hostPort, ...view }]) => [
      name,
      hostPort === undefined || taken.includes(hostPort) ? view : { ...view, hostPort },
    ]),
  );
