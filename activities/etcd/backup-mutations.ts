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
  type StateHash,
} from '../../domain/etcd/backup.ts';
import { checksOf, verdictOf, type ProofEvidence, type RestoredState } from '../../domain/etcd/proof.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { uploadStream } from '../cloud/store/upload.ts';
import { amount, say, sayOften } from './progress.ts';
import {
  requireRoom,
  SnapshotRefused,
  withRestored,
  withScratchFolder,
  type ScratchSettings,
} from './scratch.ts';
import { markNow, snapshotBytes, stateAt, withMember, type Mark, type SourceMember } from './snapshot.ts';
import { hashAt, keysAt } from './state.ts';
import { fetchVersion, readRecord } from './stored-snapshot.ts';
import { asActivity } from '../runtime/failures.ts';
import type { BackupAccess } from '../zone-access.ts';

export interface SnapshotInput {
  readonly bucket: string;
  /** Folder of the backup, as its effect made it. */
  readonly folder: string;
  readonly backup: string;
}

export interface ProveInput extends SnapshotInput {
  /** The operation that proves it. */
  readonly operation: string;
}

export const backupMutations = (etcd: EtcdAccess, { s3, scratch }: BackupAccess) => ({
  /**
   * Streams a snapshot into the folder and says what is true of it. An attempt that died starts over under another key;
   * `backup.settle` writes down which counts, and removes what the others left.
   */
  'etcd.snapshot': asActivity('back up etcd', async (input: SnapshotInput): Promise<SnapshotRecord> => {
    const signal = Context.current().cancellationSignal;
    const mark = await markNow(etcd);
    return withMember(etcd, mark, (member) => takeSnapshot(s3, input, member, mark, signal));
  }),

  /**
   * Fetches the very version that the record names, restores it into an etcd of its own and compares. What differs is
   * a verdict and no failure; `backup.proven` writes it beside the snapshot either way.
   */
  'etcd.prove': asActivity('prove the backup', async (input: ProveInput): Promise<ProofRecord> => {
    const signal = Context.current().cancellationSignal;
    const startedAt = new Date().toISOString();
    const name = { bucket: input.bucket, key: backupKeys(input.folder).record };
    const record = await readRecord(s3, name, signal);
    if (!record)
      throw new ZonewrightError('GateFailed', `Cannot prove backup "${input.backup}": it has no snapshot`);
    const evidence = await gatherEvidence(s3, scratch, input.bucket, record, signal);
    const checks = checksOf(record, evidence);
    return {
      format: 1,
      backup: input.backup,
      operation: input.operation,
      verdict: verdictOf(checks),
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
  member: SourceMember,
  mark: Mark,
  signal: AbortSignal,
): Promise<SnapshotRecord> {
  const { activityId, attempt: tried } = Context.current().info;
  const startedAt = new Date().toISOString();
  // Whatever runs, runs for itself: a server that was brought back may give the same attempt out again.
  const attempt = `${activityId}-${tried}-${randomBytes(4).toString('hex')}`;
  const key = backupKeys(folder).snapshot(attempt);
  const onBytes = sayOften((bytes) => `${amount(bytes)} of about ${amount(member.dbBytes)} stored`);
  const bytes = snapshotBytes(member, signal);
  const first = await bytes.next();
  const state = stateAt(member, mark.revision);
  // Said once the snapshot is stored: the member can be asked while it sends.
  state.catch(() => undefined);
  const uploaded = await uploadStream(s3, { bucket, key }, following(first, bytes), { signal, onBytes });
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

async function* following(first: IteratorResult<Buffer, void>, rest: AsyncGenerator<Buffer>) {
  if (!first.done) yield first.value;
  yield* rest;
}

/** etcd writes its log ahead in files of 64 MB. */
const LOG_BYTES = 128 * 1024 * 1024;

/** What is found of the snapshot that the record names: its bytes, and what an etcd restored from them holds. */
async function gatherEvidence(
  s3: S3Client,
  scratch: ScratchSettings,
  bucket: string,
  record: SnapshotRecord,
  signal: AbortSignal,
): Promise<ProofEvidence> {
  await requireRoom(scratch.folder, 2 * record.bytes + LOG_BYTES);
  return withScratchFolder(scratch, async (own) => {
    const file = join(own, 'snapshot.db');
    const object = await fetchVersion(s3, { bucket, record, file }, signal);
    if (object === undefined) return {};
    say('restoring it into a scratch etcd');
    try {
      const restored = await withRestored(scratch, own, file, signal, async (client) => {
        await rm(file);
        say('comparing what is in it');
        return stateOf(client, record);
      });
      return { object, restored };
    } catch (error) {
      if (!(error instanceof SnapshotRefused)) throw error;
      return { object, refused: error.message.replaceAll(`${own}/`, '') };
    }
  });
}

async function stateOf(client: Etcd3, { nonce, revision, hash }: SnapshotRecord): Promise<RestoredState> {
  const { header } = await client.maintenance.status();
  const orBecause = (error: unknown) => ({ because: (error as Error).message });
  return {
    revision: header.revision,
    nonce: nonce && (await nonceAt(client, nonce)),
    keys: await keysAt(client, revision).catch(orBecause),
    hash: await hashAsOf(client, revision, hash).catch(orBecause),
  };
}

/** Another backup may have written a later one since; and what is no longer kept at its revision is read as it is now. */
async function nonceAt(client: Etcd3, { key, revision }: NonNullable<SnapshotRecord['nonce']>) {
  const at = client.get(key).revision(revision).exec();
  const [kv] = (await at.catch(() => client.get(key).exec())).kvs;
  return kv && { value: kv.value.toString(), revision: kv.mod_revision };
}

/** The source may have compacted more by the time it was asked for its hash: here the same is compacted first. */
async function hashAsOf(client: Etcd3, revision: string, { compactRevision }: StateHash): Promise<StateHash> {
  const hash = await hashAt(client, revision);
  if (BigInt(hash.compactRevision) >= BigInt(compactRevision)) return hash;
  await client.kv.compact({ revision: compactRevision });
  return hashAt(client, revision);
}
