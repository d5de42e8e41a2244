import { Context } from '@temporalio/activity';
import { backupKeys, type ProofRecord, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { Retention } from '../../domain/etcd/retention.ts';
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
import {
  expireBackups,
  recordAssessment,
  type AssessmentRequest,
} from '../../connections/backups/assessment.ts';
import { expiryRuleWarnings } from '../../connections/backups/lifecycle.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import type { EtcdBackupResult } from '../../domain/operations/etcd.ts';

interface BackupFolder {
  readonly bucket: string;
  readonly folder: string;
}

/** `proven` names the backup that the operation has just proven. */
type AssessmentInput = ZoneBackupsRef & Pick<AssessmentRequest, 'proven'>;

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

  /** Assesses the backups, and pins those from before a loss, a restore or a change of key. */
  'backup.assess': asActivity(
    'assess the backups',
    async (input: AssessmentInput): Promise<AssessmentOutcome> => {
      const store = s3BackupStore(s3, input.bucket, Context.current().cancellationSignal);
      return outcomeOf(s3, input, await recordAssessment(store, requestOf(input)));
    },
  ),

  /** Like `backup.assess`, and then deletes the backups that no retention rule or pin keeps. */
  'backup.retain': asActivity('remove old backups', (backups: AssessmentInput) =>
    removeOldBackups(s3, backups),
  ),

  /**
   * Like `backup.retain`, but also keeps the backups that `rules` select. It is a separate activity because an older
   * worker would ignore an extra field of `backup.retain`, and delete those backups.
   */
  'backup.retainAtLeast': asActivity(
    'remove old backups',
    ({ rules, ...backups }: AssessmentInput & { readonly rules: Retention }) =>
      removeOldBackups(s3, backups, rules),
  ),
});

export type AssessmentOutcome = Pick<EtcdBackupResult, 'problems' | 'warnings' | 'contentLoss'>;
export type RetentionOutcome = AssessmentOutcome & Pick<EtcdBackupResult, 'removed' | 'locked'>;

/** The outcome passes through the workflow's history. `etcd backups` lists everything. */
const MAX_REPORTED = 5;

async function outcomeOf(
  s3: WorkerAwsClients['s3'],
  { bucket, zone }: ZoneBackupsRef,
  assessment: BackupAssessment,
): Promise<AssessmentOutcome> {
  const { problems } = assessment;
  const warnings = [...(await expiryRuleWarnings(s3, bucket, zone)), ...assessment.warnings];
  const loss = problems.find(({ kind }) => kind === 'loss');
  return {
    ...(problems.length > 0 && { problems: problems.slice(0, MAX_REPORTED) }),
    ...(warnings.length > 0 && { warnings: warnings.slice(0, MAX_REPORTED) }),
    ...(loss && { contentLoss: loss.text }),
  };
}

const requestOf = ({ zone, proven }: AssessmentInput): AssessmentRequest => ({
  zone,
  proven,
  now: Math.max(Date.now(), temporalNow()),
  earliestNow: minOfLocalAndTemporalNow(),
});

async function removeOldBackups(
  s3: WorkerAwsClients['s3'],
  input: AssessmentInput,
  alsoKeep?: Retention,
): Promise<RetentionOutcome> {
  const { bucket } = input;
  const signal = Context.current().cancellationSignal;
  const { assessment, removed, locked } = await expireBackups(
    s3BackupStore(s3, bucket, signal),
    { ...requestOf(input), alsoKeep },
    ({ folder }) => removeBackup(s3, bucket, folder, signal),
  );
  return {
    removed,
    ...(locked.length > 0 && { locked: locked.length }),
    ...(await outcomeOf(s3, input, assessment)),
  };
}
