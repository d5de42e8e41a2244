import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import type { Etcd3 } from 'etcd3';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  backupKeys,
  type ProofRecord,
  type SnapshotRecord,
  type EtcdStateHash,
} from '../../domain/etcd/backup.ts';
import {
  checkRestoredSnapshot,
  proofVerdict,
  type ProofEvidence,
  type RestoredState,
} from '../../domain/etcd/proof.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { uploadStream } from '../cloud/store/upload.ts';
import { formatMegabytes, reportProgress, throttledProgress } from './progress.ts';
import {
  requireDiskSpace,
  SnapshotRejected,
  withRestoredEtcd,
  withScratchFolder,
  type ScratchEtcdSettings,
} from './scratch.ts';
import {
  writeSnapshotMarker,
  streamSnapshot,
  readEtcdKeyCountAndHash,
  withEtcdMemberForSnapshot,
  type SnapshotMarker,
  type SnapshotSourceMember,
} from './snapshot.ts';
import { hashAtRevision, countKeysAtRevision } from './state.ts';
import { downloadSnapshot, readSnapshotRecord } from './stored-snapshot.ts';
import { asActivity } from '../runtime/failures.ts';
import type { BackupAccess } from '../zone-access.ts';

export interface SnapshotInput {
  readonly bucket: string;
  /** The backup's folder, created by the `etcd-backup` handler. */
  readonly folder: string;
  readonly backup: string;
}

export interface ProveBackupInput extends SnapshotInput {
  /** Id of the operation that proves the backup. */
  readonly operation: string;
}

export const backupMutations = (etcd: EtcdAccess, { s3, scratch }: BackupAccess) => ({
  /**
   * Streams an etcd snapshot into the backup's folder and returns its metadata. Each attempt uploads to a new key;
   * `backup.settle` records the successful one and deletes the others.
   */
  'etcd.snapshot': asActivity('back up etcd', async (input: SnapshotInput): Promise<SnapshotRecord> => {
    const signal = Context.current().cancellationSignal;
    const mark = await writeSnapshotMarker(etcd);
    return withEtcdMemberForSnapshot(etcd, mark, (member) => takeSnapshot(s3, input, member, mark, signal));
  }),

  /**
   * Downloads the recorded snapshot version, restores it into a scratch etcd and compares the result with the record.
   * A mismatch is returned as a verdict, not thrown. `backup.proven` stores the verdict next to the snapshot.
   */
  'etcd.prove': asActivity('prove the backup', async (input: ProveBackupInput): Promise<ProofRecord> => {
    const signal = Context.current().cancellationSignal;
    const startedAt = new Date().toISOString();
    const name = { bucket: input.bucket, key: backupKeys(input.folder).record };
    const record = await readSnapshotRecord(s3, name, signal);
    if (!record)
      throw new ZonewrightError('GateFailed', `Cannot prove backup "${input.backup}": it has no snapshot`);
    const evidence = await gatherEvidence(s3, scratch, input.bucket, record, signal);
    const checks = checkRestoredSnapshot(record, evidence);
    return {
      format: 1,
      backup: input.backup,
      operation: input.operation,
      verdict: proofVerdict(checks),
      checks,
      object: {
        key: record.key,
        versionId: record.versionId,
        sha256: evidence.object?.sha256 ?? '',
        bytes: evidence.object?.bytes ?? 0,
      },
      etcd: record.source.version,
      startedAt,
      endedAt: new Date().toISOString(),
    };
  }),
});

async function takeSnapshot(
  s3: S3Client,
  { bucket, folder, backup }: SnapshotInput,
  member: SnapshotSourceMember,
  mark: SnapshotMarker,
  signal: AbortSignal,
): Promise<SnapshotRecord> {
  const { activityId, attempt: tried } = Context.current().info;
  const startedAt = new Date().toISOString();
  // The random suffix keeps keys unique even if a restored Temporal server dispatches the same attempt twice.
  const attempt = `${activityId}-${tried}-${randomBytes(4).toString('hex')}`;
  const key = backupKeys(folder).snapshot(attempt);
  const onBytes = throttledProgress(
    (bytes) => `${formatMegabytes(bytes)} of about ${formatMegabytes(member.dbBytes)} uploaded`,
  );
  const bytes = streamSnapshot(member, signal);
  const first = await bytes.next();
  const state = readEtcdKeyCountAndHash(member, mark.revision);
  // The query runs while the member streams the snapshot. An error surfaces when it is awaited, after the upload.
  state.catch(() => undefined);
  const uploaded = await uploadStream(s3, { bucket, key }, prepend(first, bytes), { signal, onBytes });
  return {
    format: 1,
    backup,
    attempt,
    key,
    ...uploaded,
    ...mark,
    ...(await state),
    source: member.source,
    startedAt,
    endedAt: new Date().toISOString(),
  };
}

async function* prepend(first: IteratorResult<Buffer, void>, rest: AsyncGenerator<Buffer>) {
  if (!first.done) yield first.value;
  yield* rest;
}

/** Disk space reserved for etcd's write-ahead log, which is allocated in 64 MB files. */
const WAL_BYTES = 128 * 1024 * 1024;

/** Downloads and restores the recorded snapshot. Returns its size and hash, and the state of the restored etcd. */
async function gatherEvidence(
  s3: S3Client,
  scratch: ScratchEtcdSettings,
  bucket: string,
  record: SnapshotRecord,
  signal: AbortSignal,
): Promise<ProofEvidence> {
  await requireDiskSpace(scratch.folder, 2 * record.bytes + WAL_BYTES);
  return withScratchFolder(scratch, async (workDir) => {
    const file = join(workDir, 'snapshot.db');
    const object = await downloadSnapshot(s3, { bucket, record, file }, signal);
    if (object === undefined) return {};
    reportProgress('restoring the snapshot into a scratch etcd');
    try {
      const restored = await withRestoredEtcd(scratch, workDir, file, signal, async (client) => {
        await rm(file);
        reportProgress('verifying the restored data');
        return stateOf(client, record);
      });
      return { object, restored };
    } catch (error) {
      if (!(error instanceof SnapshotRejected)) throw error;
      return { object, refused: error.message.replaceAll(`${workDir}/`, '') };
    }
  });
}

async function stateOf(client: Etcd3, { nonce, revision, hash }: SnapshotRecord): Promise<RestoredState> {
  const { header } = await client.maintenance.status();
  const asReason = (error: unknown) => ({ because: (error as Error).message });
  return {
    revision: header.revision,
    nonce: nonce && (await nonceAt(client, nonce)),
    keys: await countKeysAtRevision(client, revision).catch(asReason),
    hash: await hashAsOf(client, revision, hash).catch(asReason),
  };
}

/**
 * Reads the nonce at its own revision, because another backup may have overwritten it since.
 * Falls back to the current value if that revision has been compacted.
 */
async function nonceAt(client: Etcd3, { key, revision }: NonNullable<SnapshotRecord['nonce']>) {
  const at = client.get(key).revision(revision).exec();
  const [kv] = (await at.catch(() => client.get(key).exec())).kvs;
  return kv && { value: kv.value.toString(), revision: kv.mod_revision };
}

/** Hashes the restored data at a revision, after compacting it as far as the source etcd was when it was hashed. */
async function hashAsOf(
  client: Etcd3,
  revision: string,
  { compactRevision }: EtcdStateHash,
): Promise<EtcdStateHash> {
  const hash = await hashAtRevision(client, revision);
  if (BigInt(hash.compactRevision) >= BigInt(compactRevision)) return hash;
  await client.kv.compact({ revision: compactRevision });
  return hashAtRevision(client, revision);
}
