import {
  CreateAliasCommand,
  CreateKeyCommand,
  DecryptCommand,
  GenerateDataKeyCommand,
  ScheduleKeyDeletionCommand,
  type KMSClient,
} from '@aws-sdk/client-kms';
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { z } from 'zod';
import { parseStoredDocument } from '../../../domain/store/formats.ts';
import { TAG_PREFIX } from '../../../domain/resources/resource.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../../domain/store/keys.ts';
import { isAlreadyExists, isNotFound } from '../aws/errors.ts';

const bytes = z.base64().transform((text) => Buffer.from(text, 'base64'));

/** Text encrypted with AES-256-GCM and its KMS-encrypted data key. Reading it requires `kms:Decrypt`. */
export const kmsEncryptedTextSchema = z.strictObject({
  algorithm: z.literal('AES-256-GCM'),
  /** The data key, encrypted by the KMS key. */
  dataKey: z.base64(),
  nonce: z.base64(),
  authTag: z.base64(),
  ciphertext: z.base64(),
});
export type KmsEncryptedText = z.infer<typeof kmsEncryptedTextSchema>;

/** Encrypts a text with a new KMS data key. Decrypting requires the same `place`, the location where it is stored. */
export async function encryptWithKmsDataKey(
  kms: KMSClient,
  text: string,
  place: string,
  signal: AbortSignal,
): Promise<KmsEncryptedText> {
  const { Plaintext, CiphertextBlob } = await generateDataKey(kms, place, signal);
  const key = Buffer.from(Plaintext ?? []);
  try {
    const nonce = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', key, nonce);
    cipher.setAAD(Buffer.from(place));
    const ciphertext = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
    return {
      algorithm: 'AES-256-GCM',
      dataKey: Buffer.from(CiphertextBlob ?? []).toString('base64'),
      nonce: nonce.toString('base64'),
      authTag: cipher.getAuthTag().toString('base64'),
      ciphertext: ciphertext.toString('base64'),
    };
  } finally {
    key.fill(0);
  }
}

/** Decrypts the result of `seal`. `place` must be the same. */
export async function decryptWithKmsDataKey(
  kms: KMSClient,
  sealed: unknown,
  place: string,
  signal: AbortSignal,
): Promise<string> {
  const parts = parseStoredDocument(kmsEncryptedTextSchema, sealed, `the encrypted content of "${place}"`);
  const command = new DecryptCommand({
    CiphertextBlob: bytes.parse(parts.dataKey),
    EncryptionContext: { place },
  });
  const { Plaintext } = await kms.send(command, { abortSignal: signal });
  const key = Buffer.from(Plaintext ?? []);
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, bytes.parse(parts.nonce));
    decipher.setAAD(Buffer.from(place));
    decipher.setAuthTag(bytes.parse(parts.authTag));
    return Buffer.concat([decipher.update(bytes.parse(parts.ciphertext)), decipher.final()]).toString('utf8');
  } finally {
    key.fill(0);
  }
}

/** Generates a data key under the account's KMS key, which is created on first use. */
async function generateDataKey(kms: KMSClient, place: string, signal: AbortSignal) {
  const generate = () => {
    const command = new GenerateDataKeyCommand({
      KeyId: SECRETS_KMS_KEY_ALIAS,
      KeySpec: 'AES_256',
      EncryptionContext: { place },
    });
    return kms.send(command, { abortSignal: signal });
  };
  try {
    return await generate();
  } catch (error) {
    if (!isNotFound(error)) throw error;
    await createKeyOnce(kms);
    return generate();
  }
}

/** KMS key creations in progress, shared because the five CAs of a new zone all need the key at the same time. */
const pendingKeys = new WeakMap<KMSClient, Promise<void>>();

function createKeyOnce(kms: KMSClient): Promise<void> {
  const pending = pendingKeys.get(kms) ?? createAliasedKey(kms).finally(() => pendingKeys.delete(kms));
  pendingKeys.set(kms, pending);
  return pending;
}

/**
 * Creates the KMS key and its alias. CreateKey has no idempotency token, so if Temporal workers race, one gets the
 * alias and the others delete their keys.
 */
async function createAliasedKey(kms: KMSClient): Promise<void> {
  const create = new CreateKeyCommand({
    Description: 'Seals the keys of zone authorities',
    Tags: [
      { TagKey: 'Name', TagValue: 'zonewright' },
      { TagKey: `${TAG_PREFIX}purpose`, TagValue: 'authorities' },
    ],
  });
  const { KeyMetadata } = await kms.send(create);
  const KeyId = KeyMetadata?.KeyId;
  try {
    await kms.send(new CreateAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS, TargetKeyId: KeyId }));
  } catch (error) {
    // Nothing was encrypted with this key, and a key that is pending deletion costs nothing.
    await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
    if (!isAlreadyExists(error)) throw error;
  }
}
