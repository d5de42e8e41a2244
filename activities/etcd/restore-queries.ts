/** The checks and lookups that precede a restore. They use only AWS, so they work while the zone is down. */
import { DescribeImagesCommand, type EC2Client } from '@aws-sdk/client-ec2';
import { GetObjectCommand, HeadObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { createHash } from 'node:crypto';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { requireProvenSnapshot } from '../../domain/plans/etcd/restore.ts';
import { assertKubernetesCompatible, restoreRefusal } from '../../domain/plans/etcd/restore-checks.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { describeBackup, s3BackupStore, type BackupName } from '../cloud/store/backups.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { asActivity } from '../runtime/failures.ts';
import { readAssessment } from '../../connections/backups/assessment.ts';
import {
  undefinedIfMissing,
  withSnapshotObject,
  type SnapshotObject,
} from '../../connections/backups/snapshot-object.ts';

export const restoreQueries = ({ s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>) => ({
  /** Fails with `InvalidInput` if a new director could not be launched, or could not start from this backup. */
  'restore.check': asActivity('check the backup', async (name: BackupName): Promise<void> => {
    const signal = Context.current().cancellationSignal;
    const { bucket, zone } = name;
    const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
    const backup = await describeBackup(s3, name, signal);
    const snapshot = requireProvenSnapshot(manifest, backup);
    const damage = await withSnapshotObject(bucket, snapshot, (object) =>
      snapshotDamage(s3, object, snapshot, signal),
    ).catch(asMissing);
    if (damage !== undefined) throw restoreRefusal(name, damage);
    // The restore needs nothing else from the recovery set, so an unreadable one does not prevent it.
    const set = await readRecoverySet(s3, { bucket, folder: backup.folder }, signal).catch(unlessUnreadable);
    if (set !== undefined)
      assertKubernetesCompatible(name, {
        backup: set.kubernetesVersion,
        zone: manifest.spec.kubernetes.version,
      });
    if (!(await isImageAvailable(ec2, manifest.imageId, signal)))
      throw restoreRefusal(name, `the zone's image "${manifest.imageId}" is no longer available`);
  }),
});

function unlessUnreadable(error: unknown): undefined {
  if (!(error instanceof InvalidInput)) throw error;
  return undefined;
}

/** Like `describeBackup`, but `latest` stands for the newest backup that passed every check of its proof. */
export async function describeBackupToRestore(
  s3: S3Client,
  name: BackupName,
  signal: AbortSignal,
): ReturnType<typeof describeBackup> {
  if (name.backup !== 'latest') return describeBackup(s3, name, signal);
  const { latest } = await readAssessment(s3BackupStore(s3, name.bucket, signal), {
    zone: name.zone,
    now: Date.now(),
  });
  if (latest !== undefined) return describeBackup(s3, { ...name, backup: latest.backup }, signal);
  throw new ZonewrightError('InvalidInput', `Cannot restore zone "${name.zone}": it has no proven backup`);
}

/**
 * Returns how the stored snapshot differs from the one that was proven, if it does. The object is downloaded only if S3's
 * own checksum is inconclusive, as it is for a copy that was uploaded in parts of another size.
 */
async function snapshotDamage(
  s3: S3Client,
  object: SnapshotObject,
  { key, bytes, sha256, partsSha256 }: SnapshotRecord,
  abortSignal: AbortSignal,
): Promise<string | undefined> {
  const what = `its snapshot "${key}"`;
  const head = await s3.send(new HeadObjectCommand({ ...object, ChecksumMode: 'ENABLED' }), { abortSignal });
  if (head.ContentLength !== bytes) return `${what} has ${head.ContentLength} bytes, expected ${bytes}`;
  // Some S3 implementations omit the number of parts.
  if (head.ChecksumSHA256?.split('-')[0] === partsSha256.split('-')[0]) return undefined;
  const { Body } = await s3.send(new GetObjectCommand(object), { abortSignal });
  const hash = createHash('sha256');
  for await (const chunk of Body as AsyncIterable<Uint8Array>) hash.update(chunk);
  const actual = hash.digest('hex');
  return actual === sha256 ? undefined : `${what} has SHA-256 ${actual}, expected ${sha256}`;
}

function asMissing(error: unknown): string {
  undefinedIfMissing(error);
  return 'its snapshot is missing';
}

async function isImageAvailable(ec2: EC2Client, imageId: string, abortSignal: AbortSignal): Promise<boolean> {
  // A filter, because `ImageIds` fails the request if the image has been deregistered.
  const command = new DescribeImagesCommand({ Filters: [{ Name: 'image-id', Values: [imageId] }] });
  const { Images = [] } = await ec2.send(command, { abortSignal });
  return Images.some(({ State }) => State === 'available');
}
