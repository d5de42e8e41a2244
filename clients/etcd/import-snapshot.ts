/** Copies a backup's snapshot from the replica into the zone store. */
import { createHash, hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  UploadPartCommand,
  type CompletedPart,
} from '@aws-sdk/client-s3';
import { isProven } from '../../domain/etcd/catalogue.ts';
import { replicaKeys } from '../../domain/backups/replica.ts';
import { listBackups } from '../../planning/etcd/backups.ts';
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

/** The same part size as in a backup's own upload, so that the record's `partsSha256` still describes the object. */
const PART_BYTES = 5 * 2 ** 20;

async function* inParts(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let pending: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    pending.push(chunk);
    for (bytes += chunk.length; bytes >= PART_BYTES; bytes -= PART_BYTES) {
      const all = Buffer.concat(pending);
      yield all.subarray(0, PART_BYTES);
      pending = [all.subarray(PART_BYTES)];
    }
  }
  if (bytes > 0) yield Buffer.concat(pending);
}

/** Streams the snapshot into the zone store, and completes the upload only if its checksum is right. */
export async function copySnapshot({
  context,
  aws,
  bucket,
  replica,
  record,
  folder,
}: Import): Promise<string> {
  const { s3 } = aws;
  const object = { Bucket: bucket, Key: record.snapshot.key };
  const { UploadId } = await s3.send(
    new CreateMultipartUploadCommand({ ...object, ChecksumAlgorithm: 'SHA256' }),
  );
  const upload = { ...object, UploadId };
  try {
    const source = { key: replicaKeys(folder).snapshot, versionId: record.snapshotVersionId };
    const whole = createHash('sha256');
    const Parts: CompletedPart[] = [];
    for await (const Body of inParts(
      chunksOf(await openVersion(replica, requireReplica(context).bucket, source)),
    )) {
      whole.update(Body);
      const part = { PartNumber: Parts.length + 1, ChecksumSHA256: hash('sha256', Body, 'base64') };
      const { ETag } = await s3.send(new UploadPartCommand({ ...upload, ...part, Body }));
      Parts.push({ ...part, ETag });
    }
    assertChecksum(record.claim.backup, 'snapshot', whole.digest('hex'), record.snapshot.sha256);
    const { VersionId = 'null' } = await s3.send(
      new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }),
    );
    return VersionId;
  } catch (error) {
    await s3.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined);
    throw error;
  }
}
