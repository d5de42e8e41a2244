/** Copies a backup's snapshot from the replica into the zone store. */
import { createHash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { isProven } from '../../domain/etcd/catalogue.ts';
import { replicaKeys } from '../../domain/backups/replica.ts';
import { listBackups } from '../../planning/etcd/backups.ts';
import { uploadInParts } from '../../connections/multipart-upload.ts';
import { openVersion, requireReplica } from './replica.ts';
import { assertChecksum, refusal, type Import } from './import-job.ts';

/** Returns the snapshot's version if the zone store already has the backup, proven and undamaged. */
export async function intactSnapshotVersion({ aws, bucket, record }: Import): Promise<string | undefined> {
  const { zone, backup } = record.claim;
  const found = (await listBackups(aws, bucket, zone)).find((one) => one.backup === backup);
  if (found?.snapshot === undefined) return undefined;
  if (found.snapshot.sha256 !== record.snapshot.sha256)
    throw refusal(backup, 'the zone store has a different backup with this name');
  if (!isProven(found)) return undefined;
  const whole = createHash('sha256');
  try {
    for await (const chunk of chunksOf(await openVersion(aws, bucket, found.snapshot))) whole.update(chunk);
  } catch (error) {
    if (/^(NoSuchKey|NoSuchVersion|InvalidArgument)$/.test((error as Error).name)) return undefined;
    throw error;
  }
  return whole.digest('hex') === record.snapshot.sha256 ? found.snapshot.versionId : undefined;
}

const chunksOf = (body: unknown): AsyncIterable<Buffer> => body as Readable;

/** Streams the snapshot into the zone store, and completes the upload only if its checksum is right. */
export async function copySnapshot({
  context,
  aws,
  bucket,
  replica,
  record,
  folder,
}: Import): Promise<string> {
  const source = { key: replicaKeys(folder).snapshot, versionId: record.snapshotVersionId };
  // A generator, so that the replica is read only after the upload has begun.
  const chunks = async function* (): AsyncGenerator<Buffer> {
    yield* chunksOf(await openVersion(replica, requireReplica(context).bucket, source));
  };
  const { versionId } = await uploadInParts(aws.s3, { Bucket: bucket, Key: record.snapshot.key }, chunks(), {
    verify: ({ sha256 }) => assertChecksum(record.claim.backup, 'snapshot', sha256, record.snapshot.sha256),
  });
  return versionId;
}
