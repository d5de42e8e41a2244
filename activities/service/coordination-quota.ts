/** Enforces a per-service storage quota in the discovery etcd, which the zone's routing depends on. */
import type { Etcd3 } from 'etcd3';
import { serviceUser } from '../../domain/discovery/access.ts';
import {
  serviceCoordinationKeyPrefix,
  DEFINITIONS_PREFIX,
  prefixRangeEnd,
  OVER_QUOTA_PREFIX,
  overQuotaKey,
} from '../../domain/discovery/keys.ts';
import {
  SERVICE_QUOTA_BYTES,
  readOverQuotaMarkers,
  QUOTA_LOW_WATERMARK_BYTES,
} from '../../domain/discovery/quota.ts';
import { updateUserGrants, readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { parseServiceDefinitions } from './definitions.ts';

/** How many etcd revisions to keep when compacting. An etcd watcher that is further behind has to resync. */
const KEPT_REVISIONS = 100;
/** Keys per range request. Small, because a value can be 1.5 MiB. */
const PAGE_SIZE = 32;

/**
 * Revokes write access from services that exceed their quota, and restores it once they are back under it. No keys are
 * deleted. Old revisions do not count towards any quota; they are compacted early when the database is large.
 *
 * @returns the time at which write access was revoked, by service name
 */
export const enforceServiceEtcdQuotas = (access: EtcdAccess): Promise<Readonly<Record<string, string>>> =>
  withDiscoveryEtcd(access, async (client) => {
    const { entries } = await readEtcdKeysWithPrefix(client, OVER_QUOTA_PREFIX);
    const before = readOverQuotaMarkers(entries);
    // The whole database is smaller than one quota, so no service can exceed it.
    if (entries.length === 0 && (await bytesInUse(client)) <= SERVICE_QUOTA_BYTES) return {};
    const { revision, entries: defined } = await readEtcdKeysWithPrefix(client, DEFINITIONS_PREFIX);
    await compactHistory(client, revision - KEPT_REVISIONS);
    const services = Object.entries(parseServiceDefinitions(defined)).flatMap(
      ([service, { coordination }]) => (coordination ? [service] : []),
    );
    const after: Record<string, string> = {};
    for (const service of services) {
      const limitBytes = before[service] ? QUOTA_LOW_WATERMARK_BYTES : SERVICE_QUOTA_BYTES;
      const isOverfull = await storesMoreThan(client, service, limitBytes);
      if (isOverfull) after[service] = before[service] ?? new Date().toISOString();
      await updateUserGrants(client, serviceUser(service, isOverfull));
    }
    for (const [service, since] of Object.entries(after))
      if (!before[service]) await client.put(overQuotaKey(service)).value(JSON.stringify({ since })).exec();
    for (const service of Object.keys(before))
      if (!after[service]) await client.delete().key(overQuotaKey(service)).exec();
    return after;
  });

async function bytesInUse({ maintenance }: Etcd3): Promise<number> {
  const { dbSizeInUse } = await maintenance.status();
  return Number(dbSizeInUse);
}

/** Compacts etcd's history up to a revision. Succeeds if that revision is already compacted. */
async function compactHistory({ kv }: Etcd3, revision: number): Promise<void> {
  if (revision <= 0) return;
  await kv.compact({ revision, physical: true }).catch((error: Error) => {
    if (!error.message.includes('has been compacted')) throw error;
  });
}

async function storesMoreThan({ kv }: Etcd3, service: string, limitBytes: number): Promise<boolean> {
  const prefix = serviceCoordinationKeyPrefix(service);
  const range_end = Buffer.from(prefixRangeEnd(prefix));
  let key = Buffer.from(prefix);
  for (let bytes = 0; ;) {
    const { kvs, more } = await kv.range({ key, range_end, limit: PAGE_SIZE });
    for (const one of kvs) bytes += one.key.length + one.value.length;
    const last = kvs.at(-1);
    if (bytes > limitBytes) return true;
    if (!more || last === undefined) return false;
    key = Buffer.concat([last.key, Buffer.from([0])]);
  }
}
