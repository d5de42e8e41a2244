import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { Etcd3 } from 'etcd3';
import { alarmsOf, lendEtcd, type EtcdAccess } from '../cloud/etcd/client.ts';
import { asActivity } from '../runtime/failures.ts';
import { HEALTH_KEY } from './member-mutations.ts';

/** Holds what an operation wrote after every backup that it can restore: once restored, it must be gone. */
const MARK_KEY = '/zonewright/restore';
/** Who serves the API, each entry under a lease of seconds. */
const SERVERS = '/registry/masterleases/';
/** What is in use is written anew, within an attempt. */
const DEFRAGMENT_MS = 50_000;

export interface RestoredInput {
  /** What was written before the backup; absent where an alarm kept etcd from taking it. */
  readonly nonce?: SnapshotRecord['nonce'];
  /** What `etcd.mark` wrote; absent where there was no etcd to write to. */
  readonly mark?: string;
  /** Addresses of the API servers that there are. */
  readonly servers: readonly string[];
}

export interface Marked {
  readonly mark?: string;
  readonly revision: string;
}

export const restoredMutations = (access: EtcdAccess) => ({
  /**
   * Writes what the restored etcd must not hold, once, and answers the revision at which it did. One that has an alarm
   * takes nothing: it stays without a mark.
   */
  'etcd.mark': asActivity('mark etcd', ({ mark }: { readonly mark: string }): Promise<Marked> =>
    lendEtcd(
      access,
      async (client) => {
        if ((await alarmsOf(client)).length > 0)
          return { revision: (await client.get(MARK_KEY).exec()).header.revision };
        const written = client.put(MARK_KEY).value(mark);
        await client.if(MARK_KEY, 'Value', '==', mark).else(written).commit();
        const [kv] = (await client.get(MARK_KEY).exec()).kvs;
        if (kv?.value.toString() !== mark)
          throw new ZonewrightError('GateFailed', `Cannot mark etcd: "${MARK_KEY}" was written by another`);
        return { mark, revision: kv.mod_revision };
      },
      // As it is: what was not marked is not restored either.
      (error) => error,
    ),
  ),

  /**
   * The gate of a restore: what was written just before the backup is there, what was written after it is not. Alarms
   * that came with the backup end, and API servers that are gone are taken from the list of those that serve.
   */
  'etcd.restored': asActivity('look at the restored etcd', ({ nonce, mark, servers }: RestoredInput) =>
    lendEtcd(access, async (client) => {
      await endAlarms(client);
      const [written, marked] = await Promise.all([
        client.get(nonce?.key ?? MARK_KEY).exec(),
        client.get(MARK_KEY).string(),
      ]);
      const [kv] = written.kvs;
      if (nonce && (kv?.value.toString() !== nonce.value || kv.mod_revision !== nonce.revision))
        throw new ZonewrightError(
          'GateFailed',
          `The etcd that answers does not hold what the backup does: "${nonce.key}"`,
        );
      if (mark !== undefined && marked === mark)
        throw new ZonewrightError(
          'GateFailed',
          'The etcd that answers holds what was written after the backup',
        );
      const stale = (await client.getAll().prefix(SERVERS).keys()).filter(
        (key) => !servers.includes(key.slice(SERVERS.length)),
      );
      for (const key of stale) await client.delete().key(key);
      return { revision: written.header.revision, stale: stale.map((key) => key.slice(SERVERS.length)) };
    }),
  ),
});

/**
 * A snapshot holds the alarms of its cluster, and the room that its old revisions took. Until those are compacted a write
 * raises the alarm again, and the next attempt begins anew.
 *
 * @throws {Error} of gRPC, when etcd has no room for a write all the same
 */
async function endAlarms(client: Etcd3): Promise<void> {
  const { alarms } = await client.maintenance.alarm({ action: 'Get' });
  if (alarms.length === 0) return;
  await client.maintenance.defragment({ deadline: Date.now() + DEFRAGMENT_MS });
  for (const { alarm, memberID } of alarms)
    await client.maintenance.alarm({ action: 'Deactivate', alarm, memberID });
  await client.put(HEALTH_KEY).value('restored');
}
