/** Certificates for a zone proxy at 127.0.0.1, with a chosen validity. */
import { generateKeyPairSync } from 'node:crypto';
import { newSerial } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { DAY } from '../../domain/durations.ts';

/** Issues a 90-day certificate with a new key. @param daysLeft negative for an expired certificate */
export function issueProxyCertificate(
  authority: KeyPair,
  daysLeft: number,
): { readonly cert: string; readonly key: string } {
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
    .privateKey.export({ type: 'pkcs8', format: 'pem' })
    .toString();
  const profile = {
    id: 'proxy',
    commonName: 'proxy',
    usages: ['server'] as const,
    lifetimeDays: 90,
    dnsNames: [],
    ipAddresses: ['127.0.0.1'],
  };
  const notBefore = new Date(Date.now() + (daysLeft - 90) * DAY);
  const csrPem = createSigningRequest(key, profile.id);
  return { key, cert: signCsr({ csrPem, profile, authority, notBefore, serial: newSerial() }) };
}
