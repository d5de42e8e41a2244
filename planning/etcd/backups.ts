/** Reads a zone's etcd backups and retention settings from the zone store. */
import type { Backup } from '../../domain/etcd/catalogue.ts';
import {
  updateRetentionRecord,
  readRetention,
  type BackupStore,
  type DocumentCache,
  readBackups,
} from '../../connections/backups/catalogue.ts';
import type { RetentionRecord } from '../../domain/etcd/retention-record.ts';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  listObjects,
  readTextWithEtag,
  writeTextIfUnchanged,
  listFolders,
} from '../../connections/zone-store.ts';
import { zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';
import { findZone } from '../zones/find-zone.ts';
import { readClusterRecord } from './attached-clusters.ts';
import { latestBackupWarnings } from '../../domain/etcd/latest.ts';
import { isAboutHistory, lossPinsOf } from '../../domain/etcd/findings.ts';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import { readAttachment } from '../../connections/attachments.ts';
import { readAssessment } from '../../connections/backups/assessment.ts';
import { expiryRuleWarnings } from '../../connections/backups/lifecycle.ts';
import { readSnapshotKeys } from '../../connections/backups/snapshot-keys.ts';
import { versionReaders } from '../../connections/backups/versions.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { ZonewrightError } from '../../domain/errors.ts';

/** Lists a zone's backups, newest first. */
export const listBackups = (aws: Pick<AwsClients, 's3'>, bucket: string, zone: string): Promise<Backup[]> =>
  readBackups(backupStoreOf(aws, bucket), zone, Date.now());

/** Lists a zone's backups in the context's zone store, newest first. */
export const listZoneBackups = (context: ZonewrightContext, zone: string): Promise<Backup[]> =>
  withAws(context, (aws) => listBackups(aws, context.store.bucket, zone));

export type StoreOfContext = Pick<ZonewrightContext, 'name' | 'store'>;

interface AssessedZone {
  readonly zone: string;
  readonly createdAt?: string;
  /** Default: the key file with which this machine has attached the cluster, if any. */
  readonly keyFile?: string | undefined;
  readonly cache?: DocumentCache;
}

/** A file that is missing or malformed opens no backup. */
export const readKeyIds = (file: string): Promise<string[]> =>
  readSnapshotKeys(file).then(
    (keys) => keys.map(({ id }) => id),
    () => [],
  );

/** Says which of a zone's backups can be restored, and what is wrong. */
export const assessZoneBackups = (
  context: ZonewrightContext,
  zone: AssessedZone,
): Promise<BackupAssessment> => withAws(context, (aws) => assessBackupsWith(aws, context, zone));

export async function assessBackupsWith(
  aws: Pick<AwsClients, 's3'>,
  { name, store }: StoreOfContext,
  { zone, createdAt, cache, keyFile }: AssessedZone,
): Promise<BackupAssessment> {
  const file =
    keyFile ?? (isAttachedClusterName(zone) ? readAttachment(name, zone)?.snapshotKeyFile : undefined);
  const keyIds = file === undefined ? undefined : await readKeyIds(file);
  return readAssessment(
    { ...backupStoreOf(aws, store.bucket), ...(cache && { cache }) },
    { zone, createdAt, keyIds, now: Date.now() },
  );
}

/** Warns of a lifecycle rule that would delete an attached cluster's backups. */
export const readExpiryRuleWarnings = (context: ZonewrightContext, zone: string): Promise<string[]> =>
  withAws(context, ({ s3 }) => expiryRuleWarnings(s3, context.store.bucket, zone));

/**
 * Resolves a zone's name or domain, or the name of a cluster that is or was attached. A zone or cluster of which only the
 * backups were imported or copied is found by its backups.
 *
 * @throws {ClientError} if no zone, cluster or backup matches
 */
export async function findZoneOfBackups(name: string, context: ZonewrightContext): Promise<string> {
  if (await withAws(context, (aws) => readClusterRecord(aws, context.store.bucket, name))) return name;
  try {
    return (await findZone(name, context)).zone;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const isName = zoneNameSchema.safeParse(name).success || isAttachedClusterName(name);
    if (isName && (await listZoneBackups(context, name)).length > 0) return name;
    if (!isBackupOnlyContext(context)) throw error;
    const names = await withAws(context, (aws) => listFolders(aws, context.store.bucket, 'zones/'));
    throw new ClientError('usage', `Cannot find backups of "${name}" in "${context.store.bucket}"`, {
      expectation: names.length > 0 ? `one of ${names.join(', ')}` : 'a bucket and folder that hold backups',
    });
  }
}

/** Reads a zone's retention rules and pinned backups. */
export const readZoneBackupRetention = (context: ZonewrightContext, zone: string): Promise<RetentionRecord> =>
  withAws(context, (aws) => readRetention(backupStoreOf(aws, context.store.bucket), zone));

/** Applies `change` to the zone's retention record and stores the result. */
export const updateZoneBackupRetention = (
  context: ZonewrightContext,
  zone: string,
  change: (record: RetentionRecord) => RetentionRecord,
): Promise<RetentionRecord> =>
  withAws(context, (aws) => updateRetentionRecord(backupStoreOf(aws, context.store.bucket), zone, change));

export const backupStoreOf = (aws: Pick<AwsClients, 's3'>, bucket: string): BackupStore => ({
  ...versionReaders(aws.s3, bucket),
  list: (prefix) => listObjects(aws, bucket, prefix),
  read: (key) => readTextWithEtag(aws, bucket, key),
  write: (key, text, etag) => writeTextIfUnchanged(aws, { bucket, key }, text, etag),
});

/** The name that users can type instead of a backup's name, to select the newest suitable backup. */
export const LATEST_BACKUP_ALIAS = 'latest';

/**
 * Selects a backup by its name, by a unique substring of its name, or as `latest`.
 *
 * @param wanted `isFit` selects the candidates for `latest`; `what` describes them in the error; `listedBy` is the
 *   command that lists them, if they are not in the zone store
 * @throws {ClientError} if no backup or more than one matches
 */
export function chooseBackup<B extends Pick<Backup, 'backup'>>(
  backups: readonly B[],
  name: string,
  zone: string,
  wanted: { readonly isFit: (backup: B) => boolean; readonly what: string; readonly listedBy?: string },
): B {
  const { listedBy } = wanted;
  if (name === LATEST_BACKUP_ALIAS) {
    const latest = backups.find(wanted.isFit);
    if (latest) return latest;
    throw new ClientError('usage', `Cannot find a ${wanted.what} of zone "${zone}"`, {
      expectation: listedBy
        ? `one that "${listedBy}" shows`
        : `an existing backup; create one with "zonewright etcd backup ${zone}"`,
    });
  }
  const exact = backups.find(({ backup }) => backup === name);
  const matching = exact ? [exact] : backups.filter(({ backup }) => backup.includes(name));
  const [found] = matching;
  if (found && matching.length === 1) return found;
  const problem = found ? `${matching.length} backups match` : 'no backup has this name';
  throw new ClientError('usage', `Cannot tell which backup of zone "${zone}" is "${name}": ${problem}`, {
    expectation: `"${LATEST_BACKUP_ALIAS}" or a name that "${listedBy ?? `zonewright etcd backups ${zone}`}" shows`,
  });
}

export interface BackupToRead {
  readonly backup: Backup;
  /** All backups of the zone, latest first. */
  readonly all: readonly Backup[];
  /** Warnings about backups that may suit the user better than `latest`. */
  readonly warnings: readonly string[];
}

/**
 * Selects the backup to restore, download or open.
 *
 * @param options `orElse` selects a backup for `latest` if none is fully proven
 * @throws {ClientError} if no backup or more than one matches
 * @throws {ZonewrightError} `GateFailed` if its snapshot is missing or archived
 */
export async function chooseBackupToRead(
  context: ZonewrightContext,
  zone: string,
  name: string,
  {
    orElse = () => false,
    keyFile,
  }: Pick<AssessedZone, 'keyFile'> & { readonly orElse?: (backup: Backup) => boolean } = {},
): Promise<BackupToRead> {
  const {
    backups: all,
    latest,
    record,
    problems,
    facts,
  } = await assessZoneBackups(context, { zone, keyFile });
  // A wrong key file must fail, instead of selecting an old backup from before the encryption was turned on.
  const isUnencrypted = latest !== undefined && latest.snapshot?.encryption === undefined;
  const newest = isUnencrypted
    ? all.find((one) => one === latest || one.state === 'missing its key')
    : latest;
  const best = newest ?? all.find(orElse) ?? all.find(({ unavailable }) => unavailable !== undefined);
  const backup = chooseBackup(all, name, zone, { isFit: (one) => one === best, what: 'proven backup' });
  // The code that opens the snapshot explains a wrong key, with the file's name.
  if (backup.state === 'missing its key')
    return { backup: facts.backups[all.indexOf(backup)] ?? backup, all, warnings: [] };
  if (backup.unavailable !== undefined)
    throw new ZonewrightError(
      'GateFailed',
      `Cannot use backup "${backup.backup}" of "${zone}": ${backup.unavailable}`,
    );
  if (name !== LATEST_BACKUP_ALIAS) return { backup, all, warnings: [] };
  const aboutHistory = problems.filter(isAboutHistory);
  return {
    backup,
    all,
    warnings: [
      ...latestBackupWarnings(backup, all, lossPinsOf(record)),
      ...aboutHistory.map(({ text }) => text),
    ],
  };
}
