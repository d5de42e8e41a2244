/**
 * Imports a backup from the replica into the context's zone store, sealed under the context's own KMS key. It runs in
 * the client, because Temporal and its workers may be lost too, and so that no worker needs to decrypt the replica.
 * Every step can be repeated.
 */
import { createHash, hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  PutObjectCommand,
  UploadPartCommand,
  S3ServiceException,
  type CompletedPart,
} from '@aws-sdk/client-s3';
import { loadKmsSdk, withAws, withReplicaAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { readDocument, readTextWithEtag, writeObjectText } from '../../connections/zone-store.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';
import {
  kmsCiphertextsOf,
  ownerTagsOfDocument,
  sharedDocuments,
  zoneDocuments,
} from '../../domain/backups/import-documents.ts';
import {
  manifestOfRecoverySet,
  recoverySetSchema,
  rewrapRecoverySet,
  type RecoveryDocument,
  type RecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { replicaKeys, type CopyRecord } from '../../domain/backups/replica.ts';
import { withBackupPinned } from '../../domain/etcd/retention-record.ts';
import { tagsToMetadata } from '../../domain/resources/resource.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { manifestKey, zoneManifestSchema } from '../../domain/zone/state/manifest.ts';
import { verifyAwsAccount } from '../account.ts';
import { keyProblemOf, tryKey } from '../secrets/sealing.ts';
import { encryptWithKms } from '../secrets/store.ts';
import { chooseBackup, listBackups, updateZoneBackupRetention } from './backups.ts';
import { listReplicaCopies, openVersion, requireReplica, zoneNameOf, type ListedCopy } from './replica.ts';

export interface ImportOptions {
  /** Also put back the zone's own documents, and repair those that are sealed under a lost key. */
  readonly zoneState: boolean;
  readonly actor: string;
}

export interface ImportedBackup {
  readonly zone: string;
  readonly backup: string;
  readonly state: 'proven' | 'partly proven';
  /** The documents that the zone store lacked and now has. */
  readonly restored: readonly string[];
  /** The documents that were sealed under a lost KMS key, and are now sealed under the current one. */
  readonly resealed: readonly string[];
  /** The documents that the zone store already had, and that were left as they are. */
  readonly kept: readonly string[];
  /** What the import could not bring back. */
  readonly warnings: readonly string[];
}

/** One import: the copy, and the clients of both buckets. */
interface Import {
  readonly context: ZonewrightContext;
  readonly aws: AwsClients;
  readonly bucket: string;
  readonly replica: AwsClients;
  readonly record: CopyRecord;
  readonly folder: string;
}

/** @throws {ClientError} before anything is written, if the copy or a KMS key is unusable */
export async function importBackup(
  context: ZonewrightContext,
  name: string,
  selector: string,
  options: ImportOptions,
): Promise<ImportedBackup> {
  const zone = zoneNameOf(context, name);
  const record = await chooseCopy(context, zone, selector);
  const { bucket } = context.store;
  const folder = backupFolder(zone, record.claim.backup);
  return withAws(context, (aws) =>
    withReplicaAws(context, requireReplica(context), (replica) =>
      runImport({ context, aws, bucket, replica, record, folder }, options),
    ),
  );
}

async function chooseCopy(context: ZonewrightContext, zone: string, selector: string): Promise<CopyRecord> {
  const isFit = ({ state }: ListedCopy): boolean => state === 'proven';
  const wanted = { isFit, what: 'proven copy', listedBy: `zonewright etcd backups ${zone} --replica` };
  const { backup, record, problem } = chooseBackup(
    await listReplicaCopies(context, zone),
    selector,
    zone,
    wanted,
  );
  if (record === undefined || problem !== undefined) throw refusal(backup, problem ?? 'it has no record');
  return record;
}

const ANOTHER_COPY = 'another copy; "zonewright etcd backups ZONE --replica" lists them';

const refusal = (backup: string, problem: string, expectation = ANOTHER_COPY, cause?: unknown): ClientError =>
  new ClientError(EXIT.refused, `Cannot import backup "${backup}": ${problem}`, { expectation, cause });

async function runImport(job: Import, { zoneState, actor }: ImportOptions): Promise<ImportedBackup> {
  const { context, aws, bucket, record, folder } = job;
  const { zone, backup } = record.claim;
  const accountId = await verifyAwsAccount(aws, context);
  const keyProblem = await tryKey(aws, SECRETS_KMS_KEY_ALIAS);
  if (keyProblem !== undefined)
    throw refusal(
      backup,
      `the KMS key "${SECRETS_KMS_KEY_ALIAS}" of context "${context.name}" is ${keyProblem}`,
      'a usable key; "zonewright aws setup" creates a missing one',
    );
  const copied = await readCopiedSet(job);
  if (zoneState) await assertSameZone(job, copied, accountId);
  const set =
    copied && (await rewrapRecoverySet(copied, (ciphertext, place) => rewrap(job, ciphertext, place)));
  const versionId = (await intactSnapshotVersion(job)) ?? (await copySnapshot(job));
  // The backup may be older than anything that the zone's retention rules keep.
  await updateZoneBackupRetention(context, zone, (retention) => {
    const removing = retention.removing.filter((one) => one !== backup);
    const pin = retention.pins[backup] ?? {
      actor,
      reason: 'imported from the replica',
      at: new Date().toISOString(),
    };
    return withBackupPinned({ ...retention, removing }, backup, pin);
  });
  const keys = backupKeys(folder);
  const write = (key: string, document: object) =>
    writeObjectText(aws, bucket, key, JSON.stringify(document));
  const { claim, snapshot, proof } = record;
  await write(keys.claim, claim);
  if (set) await write(keys.recoverySet, set);
  // The proof holds for the new object version, because its bytes have the checksum that was proven.
  await write(keys.proof(`${proof.operation}-imported`), {
    ...proof,
    object: { ...proof.object, versionId },
  });
  await write(keys.record, { ...snapshot, versionId });
  const state = proof.verdict === 'proven' ? 'proven' : 'partly proven';
  if (set) return { zone, backup, state, ...(await putBackDocuments(job, set, zoneState)) };
  const warnings = ['The backup has no recovery set, so it can be restored only into its own zone'];
  return { zone, backup, state, restored: [], resealed: [], kept: [], warnings };
}

async function readCopiedSet({ context, replica, record, folder }: Import): Promise<RecoverySet | undefined> {
  const { claim, recoverySet } = record;
  if (recoverySet === undefined) return undefined;
  const key = replicaKeys(folder).recoverySet;
  const body = await openVersion(replica, requireReplica(context).bucket, { key, ...recoverySet });
  const text = await body.transformToString();
  assertChecksum(claim.backup, 'recovery set', hash('sha256', text), recoverySet.sha256);
  const set = parseStoredJsonText(recoverySetSchema, text, `"${key}" in the replica`);
  if (set.backup === claim.backup && set.zone === claim.zone && set.zoneCreatedAt === claim.zoneCreatedAt)
    return set;
  throw refusal(claim.backup, `its recovery set belongs to backup "${set.backup}" of "${set.domain}"`);
}

function assertChecksum(backup: string, what: string, actual: string, expected: string): void {
  if (actual !== expected)
    throw refusal(backup, `the copy is damaged: its ${what} has SHA-256 ${actual} instead of ${expected}`);
}

/** A running zone's machines and IAM roles name its bucket, so its documents are of use only in the same place. */
async function assertSameZone(
  { context, aws, bucket, record }: Import,
  set: RecoverySet | undefined,
  accountId: string,
): Promise<void> {
  const { zone, backup, zoneCreatedAt } = record.claim;
  const instead = `no --zone-state, and then "zonewright zone create --from-backup"`;
  if (set === undefined) throw refusal(backup, 'it has no recovery set, which --zone-state needs');
  const manifest = manifestOfRecoverySet(set);
  const placeText = (...parts: string[]): string =>
    `bucket "${parts[0]}" in ${parts[1]} of account ${parts[2]}`;
  const original =
    zoneDocuments(set)
      .find(({ sealed }) => sealed)
      ?.sealed?.place.split('/')[0] ?? bucket;
  const was = placeText(manifest.facts?.bucket ?? original, manifest.region, manifest.accountId);
  if (was !== placeText(bucket, context.aws.region, accountId))
    throw refusal(backup, `the machines of ${zone} use ${was}`, `a context with that bucket; or ${instead}`);
  const current = await readDocument(aws, { bucket, key: manifestKey(zone) }, zoneManifestSchema, 'manifest');
  if (current !== undefined && current.createdAt !== zoneCreatedAt)
    throw refusal(
      backup,
      `the zone store has another zone named ${zone}, created at ${current.createdAt}`,
      instead,
    );
  if (current !== undefined && current.state !== 'active')
    throw refusal(backup, `${zone} is ${current.state}`, instead);
}

async function decrypt(
  { kms }: AwsClients,
  ciphertext: string,
  place: string,
  KeyId?: string,
): Promise<Uint8Array> {
  const CiphertextBlob = Buffer.from(ciphertext, 'base64');
  const command = new (loadKmsSdk().DecryptCommand)({ CiphertextBlob, EncryptionContext: { place }, KeyId });
  const { Plaintext = new Uint8Array() } = await kms.send(command);
  return Plaintext;
}

/** True if KMS refused to decrypt, as opposed to being unavailable. */
const isUndecryptable = (error: unknown): boolean =>
  keyProblemOf(error) !== undefined ||
  /^(AccessDenied|IncorrectKey|InvalidCiphertext)Exception$/.test((error as Error).name);

/** Moves a ciphertext from the replica's KMS key to the context's. The ciphertext itself names the replica's key. */
async function rewrap(
  { context, aws, replica, record }: Import,
  ciphertext: string,
  place: string,
): Promise<string> {
  const plaintext = await decrypt(replica, ciphertext, place).catch((cause: unknown) => {
    if (!isUndecryptable(cause)) throw cause;
    const { kmsKey, region } = requireReplica(context);
    throw refusal(
      record.claim.backup,
      `the replica's KMS key "${kmsKey}" in ${region} ${keyProblemOf(cause) ? `is ${keyProblemOf(cause)}` : `cannot decrypt "${place}"`}`,
      'the key that sealed the copy, enabled, and the permission kms:Decrypt on it',
      cause,
    );
  });
  return encryptWithKms(aws, plaintext, place).finally(() => plaintext.fill(0));
}

// The snapshot.

/** Returns the snapshot's version if the zone store already has the backup, proven and undamaged. */
async function intactSnapshotVersion({ aws, bucket, record }: Import): Promise<string | undefined> {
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
async function copySnapshot({ context, aws, bucket, replica, record, folder }: Import): Promise<string> {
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

// The documents of the recovery set.

type DocumentsReport = { readonly [K in 'restored' | 'resealed' | 'kept' | 'warnings']: string[] };

async function putBackDocuments(job: Import, set: RecoverySet, zoneState: boolean): Promise<DocumentsReport> {
  const warnings = set.missing.map(({ key, because }) => `The backup lacks "${key}": ${because}`);
  const report: DocumentsReport = { restored: [], resealed: [], kept: [], warnings };
  const manifest = manifestOfRecoverySet(set);
  for (const document of [...sharedDocuments(set), ...(zoneState ? zoneDocuments(set) : [])]) {
    const { key, sealed } = document;
    const text = await sealedForBucket(job, document);
    const tags = ownerTagsOfDocument(manifest, key);
    const existing = await readTextWithEtag(job.aws, job.bucket, key);
    if (existing === undefined) {
      report[(await putIfUnchanged(job, key, text, tags)) ? 'restored' : 'kept'].push(key);
      continue;
    }
    const repaired = sealed
      ? await reseal(job, key, existing.text, text, zoneState, warnings)
      : existing.text;
    const isResealed =
      repaired !== existing.text && (await putIfUnchanged(job, key, repaired, tags, existing.etag));
    report[isResealed ? 'resealed' : 'kept'].push(key);
  }
  return report;
}

/**
 * Returns a document's text as this bucket needs it. A secret's encryption context names its bucket, so it is encrypted
 * again for a bucket with another name. The zone's own documents never move to one.
 */
async function sealedForBucket(
  { aws, bucket }: Import,
  { key, text, sealed }: RecoveryDocument,
): Promise<string> {
  const place = `${bucket}/${key}`;
  if (sealed === undefined || sealed.place === place) return text;
  let result = text;
  for (const old of sealed.kmsCiphertexts) {
    const plaintext = await decrypt(aws, old, sealed.place);
    result = result.replace(
      `"${old}"`,
      `"${await encryptWithKms(aws, plaintext, place).finally(() => plaintext.fill(0))}"`,
    );
  }
  return result;
}

/**
 * Returns an existing document with each KMS ciphertext that the current key cannot open replaced by the imported one
 * for the same content. The content never changes. What stays unusable is added to `warnings`.
 */
async function reseal(
  { aws, bucket }: Import,
  key: string,
  existing: string,
  imported: string,
  mayChange: boolean,
  warnings: string[],
): Promise<string> {
  const [have, offered] = [kmsCiphertextsOf(existing), kmsCiphertextsOf(imported)];
  let result = existing;
  let lost = 0;
  for (const [content, ciphertext] of have) {
    try {
      (await decrypt(aws, ciphertext, `${bucket}/${key}`, SECRETS_KMS_KEY_ALIAS)).fill(0);
    } catch (error) {
      if (!isUndecryptable(error)) throw error;
      const replacement = mayChange ? offered.get(content) : undefined;
      if (replacement === undefined) lost += 1;
      else result = result.replace(`"${ciphertext}"`, `"${replacement}"`);
    }
  }
  const remedy = mayChange
    ? 'the backup does not hold them'
    : '--zone-state repairs those that the backup holds';
  if (lost > 0) warnings.push(`"${key}" has values under a lost KMS key; ${remedy}`);
  if (![...offered.keys()].some((content) => have.has(content)))
    warnings.push(`"${key}" was kept, but has none of the values that the backup holds`);
  return result;
}

/** @param etag the ETag that the document must still have (default: it must not exist) */
async function putIfUnchanged(
  { aws, bucket }: Import,
  Key: string,
  Body: string,
  tags: Readonly<Record<string, string>>,
  etag?: string,
): Promise<boolean> {
  const command = new PutObjectCommand({
    Bucket: bucket,
    Key,
    Body,
    ContentType: Key.endsWith('.pem') ? 'application/x-pem-file' : 'application/json',
    Metadata: { ...FORMAT_METADATA, ...tagsToMetadata(tags) },
    ...(etag === undefined ? { IfNoneMatch: '*' } : { IfMatch: etag }),
  });
  try {
    await aws.s3.send(command);
    return true;
  } catch (error) {
    const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
    if (status === 409 || status === 412) return false;
    throw error;
  }
}
