/** Keeps services from filling the etcd by which their zone routes. */
import type { Etcd3 } from 'etcd3';
import { serviceUser } from '../../domain/discovery/access.ts';
import {
  coordinationPrefix,
  DEFINITIONS,
  endOf,
  OVERFULL,
  overfullKey,
} from '../../domain/discovery/keys.ts';
import { COORDINATION_BYTES, readOverfull, SMALL_AGAIN_BYTES } from '../../domain/discovery/quota.ts';
import { permit, readPrefix, withDiscovery } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { definitionsIn } from './definitions.ts';

/** Followers that are so many revisions behind begin anew. */
const KEPT_REVISIONS = 100;
/** Keys of one answer: a value has 1.5 MiB at most. */
const AT_ONCE = 32;

/**
 * Takes the right to write from services that keep too much, and gives it back to those that no longer do. Nothing of theirs is
 * deleted. What was overwritten counts for nobody: where there is much of it, it is forgotten sooner than usual.
 *
 * @returns since when services may not write, by their names
 */
export const limitCoordination = (access: EtcdAccess): Promise<Readonly<Record<string, string>>> =>
  withDiscovery(access, async (client) => {
    const { entries } = await readPrefix(client, OVERFULL);
    const before = readOverfull(entries);
    // All of them together keep less than one may.
    if (entries.length === 0 && (await bytesInUse(client)) <= COORDINATION_BYTES) return {};
    const { revision, entries: defined } = await readPrefix(client, DEFINITIONS);
    await forgetHistory(client, revision - KEPT_REVISIONS);
    const services = Object.entries(definitionsIn(defined)).flatMap(([service, { coordination }]) =>
      coordination ? [service] : [],
    );
    const after: Record<string, string> = {};
    for (const service of services) {
      const most = before[service] ? SMALL_AGAIN_BYTES : COORDINATION_BYTES;
      const isOverfull = await keepsMoreThan(client, service, most);
      if (isOverfull) after[service] = before[service] ?? new Date().toISOString();
      await permit(client, serviceUser(service, isOverfull));
    }
    for (const [service, since] of Object.entries(after))
      if (!before[service]) await client.put(overfullKey(service)).value(JSON.stringify({ since })).exec();
    for (const service of Object.keys(before))
      if (!after[service]) await client.delete().key(overfullKey(service)).exec();
    return after;
  });

async function bytesInUse({ maintenance }: Etcd3): Promise<number> {
  const { dbSizeInUse } = await maintenance.status();
  return Number(dbSizeInUse);
}

/** Succeeds where it was forgotten already. */
async function forgetHistory({ kv }: Etcd3, revision: number): Promise<void> {
  if (revision <= 0) return;
  await kv.compact({ revision, physical: true }).catch((error: Error) => {
    if (!error.message.includes('has been compacted')) throw error;
  });
}

async function keepsMoreThan({ kv }: Etcd3, service: string, most: number): Promise<boolean> {
  const prefix = coordinationPrefix(service);
  const range_end = Buffer.from(endOf(prefix));
  let key = Buffer.from(prefix);
  for (let bytes = 0; ;) {
    const { kvs, more } = await kv.range({ key, range_end, limit: AT_ONCE });
    for (const one of kvs) bytes += one.key.length + one.value.length;
    const last = kvs.at(-1);
    if (bytes > most) return true;
    if (!more || last === undefined) return false;
    key = Buffer.concat([last.key, Buffer.from([0])]);
  }
}
