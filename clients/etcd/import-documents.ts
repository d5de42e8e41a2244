/** Seals the documents of an imported recovery set under the context's KMS key, and puts them back. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { loadKmsSdk, type AwsClients } from '../../connections/aws.ts';
import { isLostWriteRace } from '../../domain/store/conditional-writes.ts';
import { readTextWithEtag } from '../../connections/zone-store.ts';
import {
  kmsCiphertextsOf,
  ownerTagsOfDocument,
  sharedDocuments,
  zoneDocuments,
} from '../../domain/backups/import-documents.ts';
import {
  manifestOfRecoverySet,
  type RecoveryDocument,
  type RecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { tagsToMetadata } from '../../domain/resources/resource.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { keyProblemOf } from '../../planning/secrets/sealing.ts';
import { encryptWithKms } from '../../planning/secrets/store.ts';
import { requireReplica } from './replica.ts';
import { refusal, type Import } from './import-job.ts';
import { BUNDLES_FOLDER } from '../../domain/services/spec/deployment.ts';
import { openSealedText, sealText } from '../../planning/secrets/resource-secrets.ts';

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
export async function rewrap(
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

type DocumentsReport = { readonly [K in 'restored' | 'resealed' | 'kept' | 'warnings']: string[] };

export async function putBackDocuments(
  job: Import,
  set: RecoverySet,
  zoneState: boolean,
): Promise<DocumentsReport> {
  const warnings = set.missing.map(({ key, because }) => `The backup lacks "${key}": ${because}`);
  const report: DocumentsReport = { restored: [], resealed: [], kept: [], warnings };
  const manifest = manifestOfRecoverySet(set);
  for (const document of [...sharedDocuments(set), ...(zoneState ? zoneDocuments(set) : [])]) {
    const { key, sealed } = document;
    if (sealed && key.startsWith(BUNDLES_FOLDER)) {
      await putBackBundle(job, document, sealed.place, report);
      continue;
    }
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
 * Restores the Kubernetes manifests of a service. Their cipher authenticates the bucket's name, so they are decrypted and
 * sealed again. A bundle is named by its content, so a stored bundle that cannot be decrypted can be replaced without a
 * loss.
 */
async function putBackBundle(
  job: Import,
  { key, text }: RecoveryDocument,
  sealedFor: string,
  report: DocumentsReport,
): Promise<void> {
  const place = `${job.bucket}/${key}`;
  const open = (document: string, at: string): Promise<string | undefined> =>
    openSealedText(document, at, (dataKey) => decrypt(job.aws, dataKey, at, SECRETS_KMS_KEY_ALIAS)).catch(
      (error: unknown) => {
        if (!isUndecryptable(error)) throw error;
        return undefined;
      },
    );
  const existing = await readTextWithEtag(job.aws, job.bucket, key);
  if (existing && (await open(existing.text, place)) !== undefined) {
    report.kept.push(key);
    return;
  }
  const content = await open(text, sealedFor);
  if (content === undefined) report.warnings.push(`The backup's copy of "${key}" is damaged`);
  else if (await putIfUnchanged(job, key, await sealText(job.aws, content, place), {}, existing?.etag))
    report[existing ? 'resealed' : 'restored'].push(key);
  else report.kept.push(key);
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
  const have = kmsCiphertextsOf(existing);
  const offered = kmsCiphertextsOf(imported);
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
    if (isLostWriteRace(error)) return false;
    throw error;
  }
}
