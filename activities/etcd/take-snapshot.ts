/** Uploads a snapshot of an etcd member, by way of the scratch folder. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { Context } from '@temporalio/activity';
import { encryptStream } from '../../connections/backups/age.ts';
import { readSnapshotKeys } from '../../connections/backups/snapshot-keys.ts';
import { compressStream } from '../../connections/backups/zstd.ts';
import { backupKeys, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { ExpectedCluster } from '../../domain/etcd/identity.ts';
import { uploadStream } from '../cloud/store/upload.ts';
import type { BackupAccess } from '../zone-access.ts';
import { requireDiskSpace, withDiskFullExplained } from './disk-space.ts';
import { formatTransferred, throttledProgress } from './progress.ts';
import { withScratchFolder } from './scratch.ts';
import { streamSnapshot } from './snapshot.ts';
import {
  identifyCluster,
  readEtcdKeyCountAndHash,
  type SnapshotMarker,
  type SnapshotSourceMember,
} from './source-member.ts';
import { throughFile } from './spool.ts';

export interface SnapshotInput {
  readonly bucket: string;
  /** The backup's folder, created by the `etcd-backup` handler. */
  readonly folder: string;
  readonly backup: string;
  /** The cluster that etcd must hold. */
  readonly cluster?: ExpectedCluster;
  /** Take the snapshot of another cluster too. It is then at best partly proven. */
  readonly acceptsOtherCluster?: true | undefined;
}

/**
 * etcd cannot reuse freed pages until it has sent the last byte, so its file grows meanwhile. The snapshot therefore goes to
 * the local disk at etcd's own speed, and the upload follows at the bucket's speed.
 */
export async function takeSnapshot(
  { s3, scratch, snapshotKeyFile, compresses }: BackupAccess,
  { bucket, folder, backup, cluster, acceptsOtherCluster }: SnapshotInput,
  member: SnapshotSourceMember,
  mark: SnapshotMarker,
  signal: AbortSignal,
): Promise<SnapshotRecord> {
  const startedAt = new Date().toISOString();
  const attempt = newAttemptId();
  const key = backupKeys(folder).snapshot(attempt);
  const { clusterUid, caveat } = await identifyCluster(member, cluster, acceptsOtherCluster === true);
  const [secret, ...others] = snapshotKeyFile === undefined ? [] : await readSnapshotKeys(snapshotKeyFile);
  const reader = new SnapshotReader(member, mark, signal);
  const upload = async (workDir: string) => {
    await requireDiskSpace(scratch.folder, member.dbBytes);
    // The upload starts before the snapshot is read, so a bucket that is down puts no load on etcd.
    const plain = reader.read(join(workDir, 'snapshot.db'));
    const packed = compresses ? compressStream(plain) : plain;
    return uploadStream(s3, { bucket, key }, secret ? encryptStream(packed, secret) : packed, { signal });
  };
  const uploaded = await withDiskFullExplained(scratch.folder, withScratchFolder(scratch, upload));
  return {
    format: compresses ? 2 : 1,
    backup,
    attempt,
    key,
    ...uploaded,
    ...(secret && {
      encryption: { format: 'age', keyId: secret.id, otherKeyIds: others.map(({ id }) => id) },
    }),
    ...(compresses && { compression: { format: 'zstd', bytes: reader.bytes } }),
    ...(clusterUid && { clusterUid }),
    ...mark,
    ...(caveat && { caveats: [...(mark.caveats ?? []), caveat] }),
    ...(await reader.state),
    source: member.source,
    startedAt,
    endedAt: new Date().toISOString(),
  };
}

/** Reads a snapshot, and the state of its member at the moment that it began. */
class SnapshotReader {
  /** The number of bytes that the caller has taken. */
  bytes = 0;
  readonly #state = Promise.withResolvers<Awaited<ReturnType<typeof readEtcdKeyCountAndHash>>>();
  /** Settles after the snapshot has begun. */
  readonly state = this.#state.promise;
  readonly #member: SnapshotSourceMember;
  readonly #mark: SnapshotMarker;
  readonly #signal: AbortSignal;

  constructor(member: SnapshotSourceMember, mark: SnapshotMarker, signal: AbortSignal) {
    this.#member = member;
    this.#mark = mark;
    this.#signal = signal;
    // An error surfaces when the state is awaited, after the upload.
    this.state.catch(() => undefined);
  }

  async *read(file: string): AsyncGenerator<Buffer, void> {
    const { dbBytes } = this.#member;
    const onBytes = throttledProgress((bytes) => `${formatTransferred(bytes, dbBytes, 'of about')} uploaded`);
    for await (const chunk of throughFile(streamSnapshot(this.#member, this.#signal), file)) {
      if (this.bytes === 0) this.#state.resolve(readEtcdKeyCountAndHash(this.#member, this.#mark.revision));
      this.bytes += chunk.length;
      onBytes(this.bytes);
      yield chunk;
    }
  }
}

/** The random suffix keeps keys unique even if a restored Temporal server dispatches the same attempt twice. */
function newAttemptId(): string {
  const { activityId, attempt } = Context.current().info;
  return `${activityId}-${attempt}-${randomBytes(4).toString('hex')}`;
}
