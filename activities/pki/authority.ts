import { createHash, generateKeyPair, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import forge from 'node-forge';
import { backdatedNotBefore, signCertificate, type KeyPair } from './certificate.ts';
import { subjectFields, type CertificateSubject } from './subject.ts';

const AUTHORITY_BITS = 3072;

/**
 * Creates a self-signed CA with a new key. It can sign leaf certificates but no intermediate CAs.
 *
 * @param notBefore defaults to a minute ago, for machines whose clock is behind
 */
export async function createSelfSignedCa(
  subject: CertificateSubject,
  lifetimeDays: number,
  notBefore: Date = backdatedNotBefore(new Date()),
): Promise<KeyPair> {
  const keys = await promisify(generateKeyPair)('rsa', {
    modulusLength: AUTHORITY_BITS,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const certificatePem = signCertificate(
    {
      subject,
      issuer: subjectFields(subject),
      publicKey: forge.pki.publicKeyFromPem(keys.publicKey),
      serial: newSerial(),
      notBefore,
      lifetimeDays,
      extensions: [
        { name: 'basicConstraints', critical: true, cA: true, pathLenConstraint: 0 },
        { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true },
        { name: 'subjectKeyIdentifier' },
      ],
    },
    keys.privateKey,
  );
  return { certificatePem, keyPem: keys.privateKey };
}

/** A random positive serial of 16 bytes. */
export function newSerial(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

/** Derives a deterministic serial, so signing the same request twice gives the same certificate. */
export function deriveSerial(...parts: readonly string[]): string {
  const bytes = createHash('sha256').update(JSON.stringify(parts)).digest().subarray(0, 16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}
