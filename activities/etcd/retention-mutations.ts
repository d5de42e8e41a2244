import { Context } from '@temporalio/activity';
import { backupKeys, type ProofRecord, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { type Backup, isProven } from '../../domain/etcd/catalogue.ts';
import { updateRetentionRecord, readBackups } from '../../connections/backups/catalogue.ts';
import { mergeRetentionRules, planRetention, type Retention } from '../../domain/etcd/retention.ts';
import { s3BackupStore, type ZoneBackupsRef } from '../cloud/store/backups.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  putObject,
  putS3DocumentIfAbsent,
  listObjectVersions,
  deleteVersionUnlessLocked,
} from '../cloud/store/objects.ts';
import { abortUploads } from '../cloud/store/upload.ts';
import { removeBackup } from './backup-handlers.ts';
import { minOfLocalAndTemporalNow, temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import { contentLossText, withLossesPinned } from '../../domain/etcd/content-loss.ts';

interface BackupFolder {
  readonly bucket: string;
  readonly folder: string;
}

/** Records and deletes backups. These run outside the zone, so a compromised border cannot alter a backup. */
export const retentionMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Records which snapshot attempt succeeded, and deletes the incomplete uploads and objects of the others. */
  'backup.settle': asActivity(
    'record the backup',
    async ({ bucket, folder, record }: BackupFolder & { readonly record: SnapshotRecord }) => {
      const signal = Context.current().cancellationSignal;
      await putS3DocumentIfAbsent(s3, { bucket, key: backupKeys(folder).record }, record);
      const ended = await abortUploads(s3, bucket, folder, signal);
      const versions = await listObjectVersions(s3, bucket, folder, signal);
      // Some stores report the version id only for the upload, or only in the listing.
      const isRecorded = (id: string): boolean =>
        id === record.versionId || [id, record.versionId].includes('null');
      const strays = versions.filter(
        ({ key, versionId }) =>
          key.endsWith('/snapshot.db') && !(key === record.key && isRecorded(versionId)),
      );
      for (const { key, versionId } of strays)
        await deleteVersionUnlessLocked(s3, { bucket, key }, versionId, signal);
      return { ended, deleted: strays.length };
    },
  ),

  /** Stores the result of `etcd.prove` next to the snapshot. */
  'backup.proven': asActivity(
    'record the proof',
    async ({ bucket, folder, proof }: BackupFolder & { readonly proof: ProofRecord }) => {
      const { cancellationSignal: signal, info } = Context.current();
      // One key per activity, so a retry requested by a user is stored as a separate proof.
      const key = backupKeys(folder).proof(`${proof.operation}-${info.activityId}`);
      await putObject(s3, { bucket, key }, JSON.stringify(proof), undefined, { signal });
      return { key };
    },
  ),

  /**
   * Pins the last backup from before a loss of content, and deletes the backups that no retention rule or pin keeps,
   * oldest first. The selection is based on the current
   * listing and is recorded before the first deletion; from then on, those backups cannot be pinned.
   */
  'backup.retain': asActivity('remove old backups', (backups: ZoneBackupsRef) =>
    removeOldBackups(s3, backups),
  ),

  /**
   * Like `backup.retain`, but also keeps the backups that `rules` select. It is a separate activity because an older
   * worker would ignore an extra field of `backup.retain`, and delete those backups.
   */
  'backup.retainAtLeast': asActivity(
    'remove old backups',
    ({ rules, ...backups }: ZoneBackupsRef & { readonly rules: Retention }) =>
      removeOldBackups(s3, backups, rules),
  ),
});

export interface RetentionOutcome {
  readonly removed: readonly string[];
  /** The number of expired backups that Object Lock still protects. */
  readonly locked?: number;
  readonly contentLoss?: string;
}

async function removeOldBackups(
  s3: WorkerAwsClients['s3'],
  { bucket, zone }: ZoneBackupsRef,
  alsoKeep?: Retention,
): Promise<RetentionOutcome> {
  const signal = Context.current().cancellationSignal;
  const store = s3BackupStore(s3, bucket, signal);
  let backups: readonly Backup[] = [];
  let expired: readonly Backup[] = [];
  const { contentCheck } = await updateRetentionRecord(store, zone, async (stored) => {
    // Use the earlier of the two clocks, so a fast clock cannot make a running backup look abandoned.
    backups = await readBackups(store, zone, minOfLocalAndTemporalNow());
    const now = Math.max(Date.now(), temporalNow());
    const record = withLossesPinned(stored, backups, now);
    const rules = alsoKeep === undefined ? record.rules : mergeRetentionRules(record.rules, alsoKeep);
    const { remove } = planRetention(backups, { ...record, rules }, now);
    expired = backups.filter(({ backup }) => remove.includes(backup)).toReversed();
    if (remove.length === 0) return record;
    const still = record.removing.filter((name) => backups.some(({ backup }) => backup === name));
    return { ...record, removing: [...new Set([...still, ...remove])] };
  });
  const [removed, locked]: [string[], string[]] = [[], []];
  for (const { backup, folder } of expired)
    ((await removeBackup(s3, bucket, folder, signal)) ? removed : locked).push(backup);
  // A locked backup can be pinned again.
  if (locked.length > 0)
    await updateRetentionRecord(store, zone, (record) => ({
      ...record,
      removing: record.removing.filter((name) => !locked.includes(name)),
    }));
  const loss = contentCheck?.lastLoss;
  const isNew = loss !== undefined && loss.foundAfter === backups.find(isProven)?.backup;
  return {
    removed,
    ...(locked.length > 0 && { locked: locked.length }),
    ...(isNew && { contentLoss: contentLossText(zone, loss) }),
  };
}
