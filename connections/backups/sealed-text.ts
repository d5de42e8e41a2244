/** The envelope encryption of documents in the zone store, which both clients and workers write and read. */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { z } from 'zod';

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

/**
 * Encrypts a text, and then wipes `key`.
 *
 * @param dataKey `key` as KMS has encrypted it, in base64
 * @param place the `<bucket>/<key>` of the result, without which it does not open
 */
export function sealWithDataKey(
  key: Uint8Array,
  dataKey: string,
  text: string,
  place: string,
): KmsEncryptedText {
  const nonce = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(place));
  const ciphertext = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  key.fill(0);
  return {
    algorithm: 'AES-256-GCM',
    dataKey,
    nonce: nonce.toString('base64'),
    authTag: cipher.getAuthTag().toString('base64'),
    ciphertext: ciphertext.toString('base64'),
  };
}

/** Decrypts a text, and then wipes `key`. @throws {Error} if it is damaged, or was sealed for another place */
export function openWithDataKey(key: Uint8Array, sealed: KmsEncryptedText, place: string): string {
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, Buffer.from(sealed.nonce, 'base64'));
    decipher.setAAD(Buffer.from(place)).setAuthTag(Buffer.from(sealed.authTag, 'base64'));
    return Buffer.concat([decipher.update(sealed.ciphertext, 'base64'), decipher.final()]).toString('utf8');
  } finally {
    key.fill(0);
  }
}
