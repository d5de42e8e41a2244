/** What a router is told, all of it at one revision of the discovery etcd. */
import type { Etcd3 } from 'etcd3';
import { CHANGED_KEY, HTTPS, HTTPS_ACCOUNT, SERVICES } from '../../domain/discovery/keys.ts';
import type { Entry, ServiceViews } from '../../domain/discovery/values.ts';
import { readBelow } from '../discovery/snapshot.ts';

export interface Told {
  readonly services: readonly Entry[];
  /** Of certificates; none where it does not listen for them. */
  readonly https: readonly Entry[];
  /** Of the account that orders certificates. */
  readonly thumbprint: string | undefined;
  /**
   * When something of it was changed last. That of the store rises with every report of a router: they would answer each other
   * for ever.
   */
  readonly revision: number;
  /** False of a fresh etcd: that it has no service says nothing about services. */
  readonly isProjected: boolean;
}

/** @param prefixes `/services/`, and that of certificates where the zone has them */
export async function readTold(client: Etcd3, prefixes: readonly string[]): Promise<Told> {
  const { revision, below } = await readBelow(client, prefixes);
  const { kvs } = await client.get(CHANGED_KEY).revision(revision).exec();
  const changed = Number(kvs[0]?.mod_revision ?? 0);
  const https = below.get(HTTPS) ?? [];
  const account = https.find(({ key }) => key === HTTPS_ACCOUNT);
  return {
    services: below.get(SERVICES) ?? [],
    https,
    thumbprint: account?.value,
    revision: Math.max(changed, account?.created ?? 0),
    isProjected: changed > 0,
  };
}

/** One service that cannot have its port keeps no other from being routed. */
export const withoutPorts = (services: ServiceViews, taken: readonly number[]): ServiceViews =>
  new Map(
    [...services].map(([name, { hostPort, ...view }]) => [
      name,
      hostPort === undefined || taken.includes(hostPort) ? view : { ...view, hostPort },
    ]),
  );
