import { constants, createCipheriv, publicEncrypt, randomBytes } from 'node:crypto';
import type { PayloadEncryptedForMachine } from '../../domain/machine-config.ts';
import { csrPublicKey } from './sign-request.ts';

/**
 * Encrypts a text for the machine that holds a CSR's private key: AES-256-GCM with a key wrapped by RSA-OAEP.
 * Read access to the zone store is not enough to decrypt it.
 *
 * @param purpose additional authenticated data; decryption fails for any other purpose
 * @throws {ZonewrightError} `MachineFailed` if the CSR is unreadable or its key is weak
 */
export function encryptForMachine(csrPem: string, purpose: string, text: string): PayloadEncryptedForMachine {
  const key = randomBytes(32);
  const nonce = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  cipher.setAAD(Buffer.from(purpose));
  const ciphertext = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  const wrapped = publicEncrypt(
    { key: csrPublicKey(csrPem, purpose), padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
    key,
  );
  key.fill(0);
  return {
    wrappedKey: wrapped.toString('base64'),
    nonce: nonce.toString('base64'),
    authTag: cipher.getAuthTag().toString('base64'),
    ciphertext: ciphertext.toString('base64'),
  };
}
