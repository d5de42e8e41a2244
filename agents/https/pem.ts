import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { PublicCertificate } from '../../domain/discovery/values.ts';
import { renewalOf } from '../host/key-pairs.ts';

/** Parses a PEM bundle of a certificate and its key. Undefined if it is invalid or the two do not match. */
export function certificateIn(pem: string | undefined): X509Certificate | undefined {
  try {
    if (pem === undefined) return undefined;
    const certificate = new X509Certificate(pem);
    return certificate.checkPrivateKey(createPrivateKey(pem)) ? certificate : undefined;
  } catch {
    return undefined;
  }
}

/** True if the bundle is valid and more than a third of the certificate's lifetime remains. */
export function isFresh(pem: string | undefined, now: number): pem is string {
  const certificate = certificateIn(pem);
  return certificate !== undefined && renewalOf(certificate.toString()) > now;
}

/** The certificate's status as published in the discovery etcd. */
export const stateOf = (certificate: X509Certificate): Partial<PublicCertificate> => ({
  fingerprint: certificate.fingerprint256,
  notAfter: new Date(certificate.validTo).toISOString(),
  renewAt: new Date(renewalOf(certificate.toString())).toISOString(),
});

/** Object name of the ACME account key in the zone store. */
export const ACCOUNT_KEY = 'account.pem';
/** Object name of a host's certificate bundle in the zone store. */
export const storedAs = (host: string): string => `names/${host}.pem`;
