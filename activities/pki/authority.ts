import { createHash, generateKeyPair, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import pLimit from 'p-limit';
import * as x509 from '../../connections/x509.ts';
import {
  backdatedNotBefore,
  subjectName,
  validity,
  type CertificateSubject,
  type KeyPair,
} from './certificate.ts';

const AUTHORITY_BITS = 3072;

/**
 * Node generates keys on the four threads that also read files and resolve names. A new zone needs nine keys at once,
 * which would stall the AWS requests of every other activity in the process.
 */
const limitKeyGeneration = pLimit(2);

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
  const { privateKey } = await limitKeyGeneration(() =>
    promisify(generateKeyPair)('rsa', { modulusLength: AUTHORITY_BITS }),
  );
  const contents = {
    subject: subjectName(subject),
    serial: newSerial(),
    ...validity(notBefore, lifetimeDays),
    extensions: x509.caExtensions(privateKey, 'sha1'),
  };
  return {
    certificatePem: x509.signCertificate(contents, privateKey),
    keyPem: x509.privateKeyPem(privateKey),
  };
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
