import { constants, createDecipheriv, privateDecrypt } from 'node:crypto';
import type { PayloadEncryptedForMachine } from '../../domain/machine-config.ts';

/** Decrypts a value that was encrypted for this machine. @throws {Error} if the key or the purpose does not match */
export function decryptForMachine(
  sealed: PayloadEncryptedForMachine,
  purpose: string,
  keyPem: string,
): string {
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64');
  try {
    const key = privateDecrypt(
      { key: keyPem, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
      bytes(sealed.wrappedKey),
    );
    const decipher = createDecipheriv('aes-256-gcm', key, bytes(sealed.nonce));
    decipher.setAAD(Buffer.from(purpose));
    decipher.setAuthTag(bytes(sealed.authTag));
    return Buffer.concat([decipher.update(bytes(sealed.ciphertext)), decipher.final()]).toString('utf8');
  } catch (cause) {
    throw new Error(`Cannot decrypt "${purpose}": it was not sealed for this machine`, { cause });
  }
}
