/**
 * The copies of backups in the replica bucket. Each has a folder with the same name as in the zone store:
 *
 *     zones/<zone>/backups/<backup>/snapshot.db      the snapshot
 *     zones/<zone>/backups/<backup>/recovery.json    the recovery set, sealed under the replica's KMS key
 *     zones/<zone>/backups/<backup>/copy.json        the backup's records and the versions of both; written last
 *
 * Object Lock protects versions, not keys. Readers therefore use the oldest version of `copy.json` and the versions
 * that it names, so that an overwrite or a delete marker hides nothing.
 */
import { z } from 'zod';
import { InvalidInput, type InputIssue } from '../errors.ts';
import type { ReplicaSettings } from '../context.ts';
import { parseStoredJsonText } from '../store/formats.ts';
import {
  backupFolder,
  backupFolderOfKey,
  backupStartRecordSchema,
  proofRecordSchema,
  snapshotRecordSchema,
} from '../etcd/backup.ts';

/** The object keys of a copy. `folder` ends with a slash. */
export const replicaKeys = (folder: string) =>
  ({
    snapshot: `${folder}snapshot.db`,
    recoverySet: `${folder}recovery.json`,
    record: `${folder}copy.json`,
  }) as const;

export const copyRecordSchema = z.object({
  format: z.literal(1),
  claim: backupStartRecordSchema,
  /** The snapshot's record. Its key and version refer to the zone store that the backup was copied from. */
  snapshot: snapshotRecordSchema,
  proof: proofRecordSchema,
  /** The version of the snapshot in the replica. */
  snapshotVersionId: z.string(),
  /** The recovery set in the replica. Absent if the backup has none, like those of 0.2.0. */
  recoverySet: z.object({ versionId: z.string(), sha256: z.string() }).optional(),
  copiedAt: z.iso.datetime(),
});
export type CopyRecord = z.output<typeof copyRecordSchema>;

/**
 * `proven` and `partly proven`: complete, with the backup's verdict. `incomplete`: being copied, interrupted or
 * expiring. `damaged`: its records contradict each other. `foreign`: from another zone or environment. `unreadable`:
 * its record is malformed or has a newer format.
 */
export type CopyState = 'proven' | 'partly proven' | 'incomplete' | 'damaged' | 'foreign' | 'unreadable';

export interface ReplicaCopy {
  readonly backup: string;
  readonly state: CopyState;
  /** Why the copy cannot be imported. Absent if it can. */
  readonly problem?: string;
  readonly record?: CopyRecord;
}

export interface ObjectVersion {
  readonly key: string;
  readonly versionId: string;
}

/** @param versions in the order in which S3 lists them: newest first */
export const oldestVersion = <V extends ObjectVersion>(versions: readonly V[], key: string): V | undefined =>
  versions.findLast((version) => version.key === key);

export interface CopyName {
  readonly zone: string;
  /** The zone's domain, which includes the environment's. */
  readonly domain: string;
  readonly backup: string;
}

/**
 * Determines the state of a copy.
 *
 * @param text the oldest version of its record, if there is one
 * @param versions the object versions in its folder
 */
export function describeCopy(
  name: CopyName,
  text: string | undefined,
  versions: readonly ObjectVersion[],
): ReplicaCopy {
  const { zone, backup } = name;
  if (text === undefined) return { backup, state: 'incomplete', problem: 'copying has not finished' };
  try {
    const what = `"${replicaKeys(backupFolder(zone, backup)).record}" in the replica`;
    const record = parseStoredJsonText(copyRecordSchema, text, what);
    return { backup, ...stateOf(name, record, versions), record };
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    return { backup, state: 'unreadable', problem: error.message };
  }
}

function stateOf(
  { zone, domain, backup }: CopyName,
  { claim, snapshot, proof, snapshotVersionId, recoverySet }: CopyRecord,
  versions: readonly ObjectVersion[],
): Pick<ReplicaCopy, 'state' | 'problem'> {
  if (claim.zone !== zone || claim.domain !== domain)
    return { state: 'foreign', problem: `it is a backup of "${claim.domain}", not of "${domain}"` };
  const folder = backupFolder(zone, backup);
  if (claim.backup !== backup || backupFolderOfKey(snapshot.key) !== folder)
    return { state: 'damaged', problem: 'its records belong to another backup' };
  if (proof.verdict === 'not proven' || proof.object.sha256 !== snapshot.sha256)
    return { state: 'damaged', problem: 'its proof does not vouch for its snapshot' };
  const keys = replicaKeys(folder);
  const has = (key: string, versionId: string): boolean =>
    versions.some((version) => version.key === key && version.versionId === versionId);
  if (
    !has(keys.snapshot, snapshotVersionId) ||
    (recoverySet && !has(keys.recoverySet, recoverySet.versionId))
  )
    return { state: 'incomplete', problem: 'its snapshot or recovery set has expired or was deleted' };
  return { state: proof.verdict };
}

/** The replica bucket's settings, as S3 reports them. */
export interface ReplicaBucketState {
  readonly versioning: string | undefined;
  readonly defaultRetention:
    | {
        readonly Mode?: string | undefined;
        readonly Days?: number | undefined;
        readonly Years?: number | undefined;
      }
    | undefined;
}

/** Lists the ways in which the bucket protects copies less than the context asks for. */
export function replicaBucketIssues(
  { objectLock }: ReplicaSettings,
  { versioning = 'never enabled', defaultRetention }: ReplicaBucketState,
): InputIssue[] {
  const issues: InputIssue[] = [];
  if (versioning !== 'Enabled')
    issues.push({ path: 'versioning of the replica bucket', value: versioning, expected: 'Enabled' });
  if (objectLock === undefined) return issues;
  const { Mode, Days = 0, Years = 0 } = defaultRetention ?? {};
  const days = Days + 365 * Years;
  if (days < objectLock.days || (objectLock.mode === 'compliance' && Mode !== 'COMPLIANCE'))
    issues.push({
      path: 'Object Lock of the replica bucket',
      value: Mode === undefined ? 'no default retention' : `${Mode.toLowerCase()} for ${days} days`,
      expected: `a default retention in ${objectLock.mode} mode for at least ${objectLock.days} days, as in "store.replica.objectLock"`,
    });
  return issues;
}
