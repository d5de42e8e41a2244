import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { Etcd3 } from 'etcd3';
import { listEtcdAlarms, withEtcdVoters, type EtcdAccess } from '../cloud/etcd/client.ts';
import { asActivity } from '../runtime/failures.ts';
import { ETCD_HEALTH_CHECK_KEY } from './member-mutations.ts';

/** The etcd key of the marker written just before a restore. No backup has its value, so the restore must erase it. */
const MARK_KEY = '/zonewright/restore';
/** Prefix under which API servers register their addresses, each with a lease of a few seconds. */
const API_SERVER_LEASES = '/registry/masterleases/';
const LEADER_LEASES = ['kube-controller-manager', 'kube-scheduler'].map(
  (name) => `/registry/leases/kube-system/${name}`,
);
/** Deadline for defragmentation, which rewrites all live data. It must fit into one activity attempt. */
const DEFRAGMENT_MS = 50_000;

export interface RestoreCheck {
  /** The unique value written to etcd before the backup. Absent if an alarm made etcd read-only at the time. */
  readonly nonce?: SnapshotRecord['nonce'];
  /** The marker that `etcd.mark` wrote. Absent if etcd could not be written to. */
  readonly mark?: string;
  /** Addresses of the current API servers. */
  readonly servers: readonly string[];
  /** The only director that uses the restored etcd. */
  readonly instanceId?: string;
}

export interface RestoreMarker {
  readonly mark?: string;
  readonly revision: string;
}

export const restoreMutations = (access: EtcdAccess) => ({
  /**
   * Writes a marker that must be absent after the restore, and returns its revision. Idempotent.
   * An etcd with an active alarm rejects writes, so it gets no marker.
   */
  'etcd.mark': asActivity(
    'write the restore marker',
    ({ mark }: { readonly mark: string }): Promise<RestoreMarker> =>
      withEtcdVoters(
        access,
        async (client) => {
          if ((await listEtcdAlarms(client)).length > 0)
            return { revision: (await client.get(MARK_KEY).exec()).header.revision };
          const written = client.put(MARK_KEY).value(mark);
          await client.if(MARK_KEY, 'Value', '==', mark).else(written).commit();
          const [kv] = (await client.get(MARK_KEY).exec()).kvs;
          if (kv?.value.toString() !== mark)
            throw new ZonewrightError(
              'GateFailed',
              `Cannot write the restore marker: another client overwrote "${MARK_KEY}"`,
            );
          return { mark, revision: kv.mod_revision };
        },
        // Fail instead of waiting for etcd: the restore must not proceed without the marker.
        (error) => error,
      ),
  ),

  /**
   * Verifies a restore: the nonce written before the backup is present, and the marker written after it is absent.
   * Also clears alarms inherited from the backup, and deletes the leases of API servers and leaders that no longer exist.
   */
  'etcd.restored': asActivity(
    'verify the restored etcd',
    ({ nonce, mark, servers, instanceId }: RestoreCheck) =>
      withEtcdVoters(access, async (client) => {
        await clearAlarms(client);
        const [written, marked] = await Promise.all([
          client.get(nonce?.key ?? MARK_KEY).exec(),
          client.get(MARK_KEY).string(),
        ]);
        const [kv] = written.kvs;
        if (nonce && (kv?.value.toString() !== nonce.value || kv.mod_revision !== nonce.revision))
          throw new ZonewrightError(
            'GateFailed',
            `The running etcd does not contain the backup's data: "${nonce.key}" is missing or differs`,
          );
        if (mark !== undefined && marked === mark)
          throw new ZonewrightError(
            'GateFailed',
            'The running etcd still contains data that was written after the backup',
          );
        const stale = (await client.getAll().prefix(API_SERVER_LEASES).keys()).filter(
          (key) => !servers.includes(key.slice(API_SERVER_LEASES.length)),
        );
        for (const key of stale) await client.delete().key(key);
        if (instanceId !== undefined) await deleteFormerLeaders(client, instanceId);
        return {
          revision: written.header.revision,
          stale: stale.map((key) => key.slice(API_SERVER_LEASES.length)),
        };
      }),
  ),
});

/** Otherwise the new controller manager and scheduler wait 15 s for the leases in the backup to expire. */
async function deleteFormerLeaders(client: Etcd3, instanceId: string): Promise<void> {
  for (const key of LEADER_LEASES) {
    const lease = await client.get(key).buffer();
    // A holder's identity starts with its instance id.
    if (lease === null || lease.includes(instanceId)) continue;
    await client.if(key, 'Value', '==', lease).then(client.delete().key(key)).commit();
  }
}

/**
 * Clears the alarms that a snapshot inherits from its cluster. Old revisions still take up space: until they are
 * compacted, a write raises the alarm again and the activity is retried.
 *
 * @throws {Error} a gRPC error if etcd still has no space for a write
 */
async function clearAlarms(client: Etcd3): Promise<void> {
  const { alarms } = await client.maintenance.alarm({ action: 'Get' });
  if (alarms.length === 0) return;
  await client.maintenance.defragment({ deadline: Date.now() + DEFRAGMENT_MS });
  for (const { alarm, memberID } of alarms)
    await client.maintenance.alarm({ action: 'Deactivate', alarm, memberID });
  await client.put(ETCD_HEALTH_CHECK_KEY).value('restored');
}
