/** Derives the key that encrypts a zone's Secrets from the stored `secrets-encryption` key pair. */
import { createPrivateKey, hkdfSync } from 'node:crypto';
import { renderEncryptionConfiguration, type SecretboxKey } from '../../domain/pki/secrets-encryption.ts';

/** Derives the key and its name with HKDF. Changing the derivation would make every stored Secret unreadable. */
export function deriveSecretboxKey(privateKeyPem: string): SecretboxKey {
  // The private exponent is the same in every encoding of the key, unlike the PEM text.
  const { d } = createPrivateKey(privateKeyPem).export({ format: 'jwk' });
  if (d === undefined)
    throw new Error('Cannot derive the encryption key: the stored key has no private part');
  const derive = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', Buffer.from(d, 'base64url'), 'zonewright', purpose, bytes));
  return {
    name: `key-${derive('secrets-encryption key name', 4).toString('hex')}`,
    secret: derive('secrets-encryption key', 32).toString('base64'),
  };
}

/** Returns an EncryptionConfiguration that reads plain and encrypted Secrets. The text contains the keys. */
export const encryptionConfigurationFor = (...privateKeyPems: readonly string[]): string =>
  renderEncryptionConfiguration(privateKeyPems.map(deriveSecretboxKey), 'encrypted');
