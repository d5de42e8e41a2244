import { Context } from '@temporalio/activity';
import { backupKeys, type ProofRecord, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { readBackups, type Backup } from '../../domain/etcd/catalogue.ts';
import { changeRetention } from '../../domain/etcd/retention-record.ts';
import { combinedRules, planRetention, type Retention } from '../../domain/etcd/retention.ts';
import { storeOf, type BackupsOf } from '../cloud/store/backups.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { deleteVersion, putObject, putOnce, versionsBelow } from '../cloud/store/objects.ts';
import { abortUploads } from '../cloud/store/upload.ts';
import { removeBackup } from './backup-handlers.ts';
import { surelyNow, temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';

interface BackupFolder {
  readonly bucket: string;
  readonly folder: string;
}

/** What is written down of backups and taken away, by workers that no zone has: who steals a border changes no backup. */
export const backupsMutations = ({ s3 }: Pick<Clients, 's3'>) => ({
  /** Says which of the attempts counts, and removes what the others left: begun uploads, and objects that nobody names. */
  'backup.settle': asActivity(
    'write down the backup',
    async ({ bucket, folder, record }: BackupFolder & { readonly record: SnapshotRecord }) => {
      const signal = Context.current().cancellationSignal;
      await putOnce(s3, { bucket, key: backupKeys(folder).record }, record);
      const ended = await abortUploads(s3, bucket, folder, signal);
      const versions = await versionsBelow(s3, bucket, folder, signal);
      const strays = versions.filter(
        ({ key, versionId }) =>
          key.endsWith('/snapshot.db') && !(key === record.key && versionId === record.versionId),
      );
      for (const { key, versionId } of strays) await deleteVersion(s3, { bucket, key }, versionId, signal);
      return { ended, deleted: strays.length };
    },
  ),

  'backup.proven': asActivity(
    'write down the proof',
    async ({ bucket, folder, proof }: BackupFolder & { readonly proof: ProofRecord }) => {
      const { cancellationSignal: signal, info } = Context.current();
      // One for each time it is proven: a person's retry is another look.
      const key = backupKeys(folder).proof(`${proof.operation}-${info.activityId}`);
      await putObject(s3, { bucket, key }, JSON.stringify(proof), undefined, { signal });
      return { key };
    },
  ),

  /**
   * Removes the backups that neither a rule of the zone nor a pin keeps, the oldest first. What is decided is decided from
   * what is there now, and written down before the first goes: from then on nobody can pin it.
   */
  'backup.retain': asActivity('remove old backups', (backups: BackupsOf) => removeOldBackups(s3, backups)),

  /**
   * The same, but also keeps what `rules` keep. It has a name of its own because an older worker would ignore an extra
   * field of `backup.retain`, and delete those backups.
   */
  'backup.retainAtLeast': asActivity(
    'remove old backups',
    ({ rules, ...backups }: BackupsOf & { readonly rules: Retention }) =>
      removeOldBackups(s3, backups, rules),
  ),
});

async function removeOldBackups(
  s3: Clients['s3'],
  { bucket, zone }: BackupsOf,
  alsoKeep?: Retention,
): Promise<{ removed: string[] }> {
  const signal = Context.current().cancellationSignal;
  const store = storeOf(s3, bucket, signal);
  let going: readonly Backup[] = [];
  await changeRetention(store, zone, async (record) => {
    // With the earlier of two clocks, one that is ahead makes no backup look abandoned.
    const backups = await readBackups(store, zone, surelyNow());
    const rules = alsoKeep === undefined ? record.rules : combinedRules(record.rules, alsoKeep);
    const { remove } = planRetention(backups, { ...record, rules }, Math.max(Date.now(), temporalNow()));
    going = backups.filter(({ backup }) => remove.includes(backup)).toReversed();
    if (remove.length === 0) return record;
    const still = record.removing.filter((name) => backups.some(({ backup }) => backup === name));
    return { ...record, removing: [...new Set([...still, ...remove])] };
  });
  for (const { folder } of going) await removeBackup(s3, bucket, folder, signal);
  return { removed: going.map(({ backup }) => backup) };
}
