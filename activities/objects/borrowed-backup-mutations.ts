/** Copies another zone's backup to where a zone's border can read it, and deletes the copy again. */
import { Context } from '@temporalio/activity';
import { HOUR } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { encryptionKeyOfRecoverySet, recoverySetKey } from '../../domain/backups/recovery-set.ts';
import { borrowedBackupsPrefix, type ObjectSource } from '../../domain/objects/source.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { s3BackupStore } from '../cloud/store/backups.ts';
import { COPY_PART_BYTES, copyS3ObjectVersion } from '../cloud/store/multipart-copy.ts';
import { deletePrefixes, listObjectVersions, putObject } from '../cloud/store/objects.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { abortUploads } from '../cloud/store/upload.ts';
import { asActivity } from '../runtime/failures.ts';
import { withSnapshotObject } from '../../connections/backups/snapshot-object.ts';

export interface BorrowedBackup {
  readonly bucket: string;
  /** The zone whose border reads the copy. */
  readonly zone: string;
  /** Names the copy. Each workflow run has its own. */
  readonly id: string;
}

/** A copy of this age was left behind by a terminated workflow. */
const ABANDONED_AFTER_MS = 24 * HOUR;

const folderOf = ({ zone, id }: BorrowedBackup): string =>
  `${borrowedBackupsPrefix(zone)}${encodeURIComponent(id)}/`;

export const borrowedBackupMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Copies the snapshot, and the part of the recovery set that opens it. Returns the copy as a source. */
  'objects.copyBackup': asActivity(
    "copy the backup for the zone's border",
    async ({
      source,
      ...copy
    }: BorrowedBackup & { readonly source: ObjectSource }): Promise<ObjectSource> => {
      const signal = Context.current().cancellationSignal;
      const { bucket } = copy;
      const folder = folderOf(copy);
      const set = await readRecoverySet(s3, { bucket, folder: source.folder }, signal);
      if (set === undefined)
        throw new ZonewrightError('GateFailed', `Cannot copy "${source.folder}": it has no recovery set`);
      const needed = [manifestKey(set.zone), encryptionKeyOfRecoverySet(set)?.key];
      const text = JSON.stringify({
        ...set,
        documents: set.documents.filter(({ key }) => needed.includes(key)),
      });
      await putObject(s3, { bucket, key: recoverySetKey(folder) }, text, undefined, { signal });
      // Not `snapshot.db`, which a border may overwrite. The border verifies the checksum.
      const key = `${folder}copy.db`;
      const [earlier] = await listObjectVersions(s3, bucket, key, signal);
      const options = { metadata: {}, signal, partBytes: COPY_PART_BYTES };
      const { versionId } =
        earlier ??
        (await withSnapshotObject(bucket, source.snapshot, ({ VersionId = 'null' }) =>
          copyS3ObjectVersion(
            s3,
            { ...source.snapshot, bucket, versionId: VersionId },
            { bucket, key },
            options,
          ),
        ));
      return { ...source, folder, snapshot: { ...source.snapshot, key, versionId } };
    },
  ),

  /** Deletes a copy with all its versions, and any that terminated workflows have left in the zone. */
  'objects.deleteCopy': asActivity(
    'delete the copy of the backup',
    async (copy: BorrowedBackup): Promise<void> => {
      const signal = Context.current().cancellationSignal;
      const { bucket, zone } = copy;
      const all = await s3BackupStore(s3, bucket, signal).list(borrowedBackupsPrefix(zone));
      const abandoned = all
        .filter(({ modifiedAt }) => Date.now() - modifiedAt.getTime() > ABANDONED_AFTER_MS)
        .map(({ key }) => key.slice(0, key.lastIndexOf('/') + 1));
      const folders = [...new Set([folderOf(copy), ...abandoned])];
      for (const folder of folders) await abortUploads(s3, bucket, folder, signal);
      await deletePrefixes(s3, bucket, folders, signal);
    },
  ),
});
