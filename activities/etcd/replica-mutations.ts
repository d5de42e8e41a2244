/** Copies backups to the replica. This runs on the `pki` worker, because only it can unwrap a recovery set's keys. */
import { createHash, hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { EncryptCommand } from '@aws-sdk/client-kms';
import {
  GetBucketVersioningCommand,
  GetObjectCommand,
  HeadObjectCommand,
  GetObjectLockConfigurationCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { Context } from '@temporalio/activity';
import type { ReplicaSettings } from '../../domain/context.ts';
import { InvalidInput, NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';
import { rewrapRecoverySet } from '../../connections/backups/rewrap.ts';
import {
  describeCopy,
  oldestVersion,
  replicaBucketIssues,
  replicaKeys,
  type CopyRecord,
  type ObjectVersion,
} from '../../domain/backups/replica.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, isAlreadyExists } from '../cloud/aws/errors.ts';
import { describeBackup } from '../cloud/store/backups.ts';
import { listObjectVersions, putObject } from '../cloud/store/objects.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { decryptWithKms, explainUnusableKey } from '../cloud/store/sealing.ts';
import { uploadStream } from '../cloud/store/upload.ts';
import { asActivity } from '../runtime/failures.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { formatTransferred, throttledProgress } from './progress.ts';
import { withSnapshotObject } from '../../connections/backups/snapshot-object.ts';

/** The replica's settings, and clients for its region and account. */
export interface Replica extends ReplicaSettings, Pick<WorkerAwsClients, 's3' | 'kms' | 'sts'> {}

type ZoneStore = Pick<WorkerAwsClients, 's3' | 'kms'> & StoreSettings;

export interface ReplicateInput {
  readonly zone: string;
  readonly backup: string;
}

/** Lets workflows skip the copy without needing a `pki` worker, if there is no replica. */
export const replicaQueries = ({ replicaBucket }: { readonly replicaBucket?: string | undefined }) => ({
  'backup.replica': asActivity("read the replica's name", (_input: object) =>
    Promise.resolve({ bucket: replicaBucket ?? null }),
  ),
});

export const replicaMutations = (
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { bucket, replica }: StoreSettings & { readonly replica?: Replica | undefined },
) => ({
  /** Copies a proven backup to the replica of this worker's context. A complete copy is left as it is. */
  'backup.replicate': asActivity('copy the backup to the replica', async (name: ReplicateInput) => {
    const signal = Context.current().cancellationSignal;
    if (replica === undefined)
      throw new ZonewrightError(
        'InvalidInput',
        'The context of the "pki" Temporal worker has no "store.replica": add it, and restart the worker',
      );
    await assertProtected(replica, signal);
    try {
      await copyBackup({ s3, kms, bucket }, replica, name, signal);
    } catch (error) {
      if (isAlreadyExists(error)) throw new NotYet('another attempt is writing the same copy', 1_000);
      throw error;
    }
  }),
});

/** Refuses a bucket of another account, or one that would not protect the copy as the context asks. */
async function assertProtected(replica: Replica, abortSignal: AbortSignal): Promise<void> {
  const { s3, sts, bucket: Bucket } = replica;
  const { Account: ExpectedBucketOwner } = await sts.send(new GetCallerIdentityCommand({}), { abortSignal });
  const { Status } = await s3.send(new GetBucketVersioningCommand({ Bucket, ExpectedBucketOwner }), {
    abortSignal,
  });
  const lock = await s3
    .send(new GetObjectLockConfigurationCommand({ Bucket }), { abortSignal })
    .catch((error: unknown) => {
      if (cloudErrorCode(error) !== 'ObjectLockConfigurationNotFoundError') throw error;
      return undefined;
    });
  const defaultRetention = lock?.ObjectLockConfiguration?.Rule?.DefaultRetention;
  const issues = replicaBucketIssues(replica, { versioning: Status, defaultRetention });
  if (issues.length > 0) throw new InvalidInput(`replica "${Bucket}"`, issues);
}

async function copyBackup(
  store: ZoneStore,
  replica: Replica,
  { zone, backup }: ReplicateInput,
  signal: AbortSignal,
): Promise<void> {
  const found = await describeBackup(store.s3, { bucket: store.bucket, zone, backup }, signal);
  const { claim, snapshot, folder } = found;
  const proof = found.proofs.find(
    ({ object }) => object.versionId === snapshot?.versionId && object.sha256 === snapshot.sha256,
  );
  if (!isProven(found) || !claim || !snapshot || !proof)
    throw new ZonewrightError(
      'Conflict',
      `Cannot copy backup "${backup}": it is ${found.state}, expected proven`,
    );
  const keys = replicaKeys(folder);
  const list = () => listObjectVersions(replica.s3, replica.bucket, folder, signal);
  const before = await list();
  if (oldestVersion(before, keys.record) === undefined) {
    // The recovery set comes first, so that an unusable key does not leave a large, locked snapshot behind.
    const recoverySet = await copyRecoverySet(store, replica, folder, signal);
    const snapshotVersionId = await copySnapshot(store, replica, snapshot, keys.snapshot, before, signal);
    const copiedAt = new Date().toISOString();
    const record: CopyRecord = {
      format: 1,
      claim,
      snapshot,
      proof,
      snapshotVersionId,
      recoverySet,
      copiedAt,
    };
    const location = { bucket: replica.bucket, key: keys.record };
    await putObject(replica.s3, location, JSON.stringify(record), { ifNew: true }, { signal });
  }
  // Read the copy back as a recovery would.
  const versions = await list();
  const first = oldestVersion(versions, keys.record);
  const text = first && (await (await openVersion(replica, first, signal)).transformToString());
  const { problem, record } = describeCopy({ zone, domain: claim.domain, backup }, text, versions);
  if (problem !== undefined || record?.snapshot.sha256 !== snapshot.sha256)
    throw unusable(replica, folder, problem ?? 'it holds another snapshot');
}

const unusable = ({ bucket }: Replica, key: string, problem: string): ZonewrightError =>
  new ZonewrightError('GateFailed', `Cannot use "${bucket}/${key}": ${problem}`);

/** Writes the recovery set with its data keys and secrets encrypted by the replica's key, and verifies it. */
async function copyRecoverySet(
  store: ZoneStore,
  replica: Replica,
  folder: string,
  signal: AbortSignal,
): Promise<CopyRecord['recoverySet']> {
  const set = await readRecoverySet(store.s3, { bucket: store.bucket, folder }, signal);
  if (set === undefined) return undefined;
  const rewrapped = await rewrapRecoverySet(set, async (ciphertext, place) => {
    const Plaintext = await decryptWithKms(store.kms, ciphertext, place, signal);
    const command = new EncryptCommand({ KeyId: replica.kmsKey, Plaintext, EncryptionContext: { place } });
    const encrypting = replica.kms.send(command, { abortSignal: signal }).finally(() => Plaintext.fill(0));
    const { CiphertextBlob = [] } = await explainUnusableKey(
      encrypting,
      `encrypt "${place}"`,
      replica.kmsKey,
    );
    return Buffer.from(CiphertextBlob).toString('base64');
  });
  const text = JSON.stringify(rewrapped);
  const key = replicaKeys(folder).recoverySet;
  const { versionId } = await putObject(replica.s3, { bucket: replica.bucket, key }, text, undefined, {
    signal,
  });
  const sha256 = hash('sha256', text);
  await assertChecksum(replica, { key, versionId }, sha256, signal);
  return { versionId, sha256 };
}

/** Streams the snapshot to the replica, unless an earlier attempt has. @returns its version there */
async function copySnapshot(
  store: ZoneStore,
  replica: Replica,
  snapshot: SnapshotRecord,
  key: string,
  versions: readonly ObjectVersion[],
  signal: AbortSignal,
): Promise<string> {
  const earlier = oldestVersion(versions, key);
  if (earlier !== undefined) {
    await assertChecksum(replica, earlier, snapshot.sha256, signal);
    return earlier.versionId;
  }
  const onBytes = throttledProgress((done) => `${formatTransferred(done, snapshot.bytes)} copied`);
  // The upload checks S3's checksum against what it sent, and is completed only if that matched the proven snapshot.
  const found = await withSnapshotObject(store.bucket, snapshot, async (object) => {
    await store.s3.send(new HeadObjectCommand(object), { abortSignal: signal });
    return object.VersionId ?? 'null';
  });
  const source = readVerified(store, { ...snapshot, versionId: found }, snapshot.sha256, signal);
  const { versionId } = await uploadStream(replica.s3, { bucket: replica.bucket, key }, source, {
    signal,
    onBytes,
  });
  return versionId;
}

interface Bucket {
  readonly s3: S3Client;
  readonly bucket: string;
}

async function openVersion(
  { s3, bucket }: Bucket,
  { key, versionId }: ObjectVersion,
  abortSignal: AbortSignal,
) {
  const command = new GetObjectCommand({
    Bucket: bucket,
    Key: key,
    ...(versionId !== 'null' && { VersionId: versionId }),
  });
  const { Body } = await s3.send(command, { abortSignal });
  if (Body === undefined)
    throw new ZonewrightError('GateFailed', `Cannot read "${bucket}/${key}": it is empty`);
  return Body;
}

/** Yields an object's content, and throws at the end unless it has this checksum. */
async function* readVerified(
  from: Bucket,
  version: ObjectVersion,
  sha256: string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const whole = createHash('sha256');
  for await (const chunk of (await openVersion(
    from,
    version,
    signal,
  )) as Readable as AsyncIterable<Uint8Array>) {
    whole.update(chunk);
    yield chunk;
  }
  const actual = whole.digest('hex');
  if (actual !== sha256)
    throw new ZonewrightError(
      'GateFailed',
      `"${from.bucket}/${version.key}" has SHA-256 ${actual}, expected ${sha256}`,
    );
}

async function assertChecksum(
  from: Bucket,
  version: ObjectVersion,
  sha256: string,
  signal: AbortSignal,
): Promise<void> {
  for await (const _ of readVerified(from, version, sha256, signal)) signal.throwIfAborted();
}
