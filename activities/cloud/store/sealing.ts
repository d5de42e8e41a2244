import {
  CreateAliasCommand,
  CreateKeyCommand,
  DecryptCommand,
  GenerateDataKeyCommand,
  ScheduleKeyDeletionCommand,
  type KMSClient,
} from '@aws-sdk/client-kms';
import { z } from 'zod';
import { parseStoredDocument } from '../../../domain/store/formats.ts';
import {
  holdsSealedData,
  LOST_KEY_REMEDY,
  SEALED_FOLDERS,
  SECRETS_KMS_KEY_ALIAS,
} from '../../../domain/store/keys.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import type { WorkerAwsClients } from '../aws/clients.ts';
import { cloudErrorCode, isAlreadyExists, isNotFound } from '../aws/errors.ts';
import { listObjectVersions } from './objects.ts';
import {
  kmsEncryptedTextSchema,
  openWithDataKey,
  sealWithDataKey,
  type KmsEncryptedText,
} from '../../../connections/backups/sealed-text.ts';

/** Encrypts a text with a new KMS data key. Decrypting requires the same `place`, the location where it is stored. */
export async function encryptWithKmsDataKey(
  kms: KMSClient,
  text: string,
  place: string,
  signal: AbortSignal,
): Promise<KmsEncryptedText> {
  const KeyId = SECRETS_KMS_KEY_ALIAS;
  const command = new GenerateDataKeyCommand({ KeyId, KeySpec: 'AES_256', EncryptionContext: { place } });
  const generating = kms.send(command, { abortSignal: signal });
  const { Plaintext, CiphertextBlob } = await explainUnusableKey(generating, `encrypt "${place}"`, KeyId);
  const dataKey = Buffer.from(CiphertextBlob ?? []).toString('base64');
  return sealWithDataKey(Buffer.from(Plaintext ?? []), dataKey, text, place);
}

/** Decrypts the result of `encryptWithKmsDataKey`. `place` must be the same. */
export async function decryptWithKmsDataKey(
  kms: KMSClient,
  sealed: unknown,
  place: string,
  signal: AbortSignal,
): Promise<string> {
  const parts = parseStoredDocument(kmsEncryptedTextSchema, sealed, `the encrypted content of "${place}"`);
  const key = await decryptWithKms(kms, parts.dataKey, place, signal);
  try {
    return openWithDataKey(key, parts, place);
  } catch (cause) {
    const message = `Cannot decrypt "${place}": it is damaged, or was sealed for another bucket`;
    throw new ZonewrightError('InvalidInput', message, { cause });
  }
}

/** Decrypts a base64 KMS ciphertext of the account's key. */
export async function decryptWithKms(
  kms: KMSClient,
  ciphertext: string,
  place: string,
  signal: AbortSignal,
): Promise<Buffer> {
  const command = new DecryptCommand({
    CiphertextBlob: Buffer.from(z.base64().parse(ciphertext), 'base64'),
    EncryptionContext: { place },
  });
  const decrypting = kms.send(command, { abortSignal: signal }).catch((error: Error) => {
    // Workers may use a key only while it has the alias, so a lost key also shows as a denial.
    if (cloudErrorCode(error) === 'AccessDenied')
      error.message += `. If the key that sealed "${place}" is no longer "${SECRETS_KMS_KEY_ALIAS}", ${LOST_KEY_REMEDY}`;
    throw error;
  });
  const { Plaintext } = await explainUnusableKey(decrypting, `decrypt "${place}"`, SECRETS_KMS_KEY_ALIAS);
  return Buffer.from(Plaintext ?? []);
}

/** Names of the KMS errors for a key that is deleted, scheduled for deletion or disabled. */
const UNUSABLE_KEY = ['NotFound', 'KMSInvalidState', 'Disabled'];

/** Awaits a KMS call. If its key is unusable, the error says how to recover. */
export async function explainUnusableKey<T>(call: Promise<T>, action: string, key: string): Promise<T> {
  try {
    return await call;
  } catch (cause) {
    if (!UNUSABLE_KEY.includes(cloudErrorCode(cause))) throw cause;
    const remedy = key === SECRETS_KMS_KEY_ALIAS ? LOST_KEY_REMEDY : 'restore it, or create it';
    throw new ZonewrightError(
      'CloudRefused',
      `Cannot ${action}: the KMS key "${key}" is missing, disabled or being deleted; ${remedy}`,
      { cause },
    );
  }
}

/**
 * Runs `seal`, and first creates the account's KMS key if the zone store has never needed one. A key that has sealed
 * something is never replaced, because a new key could not open those documents.
 */
export async function sealCreatingFirstKey<T>(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  seal: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  try {
    return await seal();
  } catch (error) {
    if (!(error instanceof ZonewrightError) || !isNotFound(error.cause)) throw error;
  }
  const pending = pendingKeys.getOrInsertComputed(kms, () =>
    createKeyIfNeverUsed({ s3, kms }, bucket, signal).finally(() => pendingKeys.delete(kms)),
  );
  await pending;
  // Without a new key this fails again, unless another Temporal worker has created the first key in the meantime.
  return seal();
}

/** KMS key creations in progress, shared because the five CAs of a new zone all need the key at the same time. */
const pendingKeys = new WeakMap<KMSClient, Promise<void>>();

async function createKeyIfNeverUsed(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  signal: AbortSignal,
): Promise<void> {
  // Old versions count too: a deleted document can be recovered, and then needs its key.
  const listings = SEALED_FOLDERS.map((folder) => listObjectVersions(s3, bucket, folder, signal));
  if (!(await Promise.all(listings)).flat().some(({ key }) => holdsSealedData(key)))
    await createAliasedKey(kms);
}

/**
 * Creates the KMS key and its alias. CreateKey has no idempotency token, so if Temporal workers race, one gets the alias.
 * The other workers try to delete their keys: IAM cannot tell such a key from another team's, so the workers' policy does
 * not allow it.
 */
async function createAliasedKey(kms: KMSClient): Promise<void> {
  const create = new CreateKeyCommand({
    Description: 'Seals the keys of zone authorities',
  });
  const { KeyMetadata } = await kms.send(create);
  const KeyId = KeyMetadata?.KeyId;
  try {
    await kms.send(new CreateAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS, TargetKeyId: KeyId }));
  } catch (error) {
    // Nothing was encrypted with this key, and a key that is pending deletion costs nothing.
    await kms
      .send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }))
      .catch((refusal: unknown) => {
        if (cloudErrorCode(refusal) !== 'AccessDenied') throw refusal;
        process.emitWarning(
          `The KMS key ${KeyId} is unused, and AWS bills it; delete it with "aws kms schedule-key-deletion --key-id ${KeyId}"`,
        );
      });
    if (!isAlreadyExists(error)) throw error;
  }
}
