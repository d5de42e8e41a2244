import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { PublicCertificate } from '../../domain/discovery/values.ts';
import { renewalTimeOf } from '../host/key-pairs.ts';

/** Parses a PEM bundle of a certificate and its key. Undefined if it is invalid or the two do not match. */
export function parseCertificateBundle(pem: string | undefined): X509Certificate | undefined {
  try {
    if (pem === undefined) return undefined;
    const certificate = new X509Certificate(pem);
    return certificate.checkPrivateKey(createPrivateKey(pem)) ? certificate : undefined;
  } catch {
    return undefined;
  }
}

/** True if the bundle is valid and more than a third of the certificate's lifetime remains. */
export function isFreshCertificate(pem: string | undefined, now: number): pem is string {
  const certificate = parseCertificateBundle(pem);
  return certificate !== undefined && renewalTimeOf(certificate.toString()) > now;
}

const DIRECTORY_PREFIX = '# ACME directory: ';

/** Notes in a bundle where it was ordered. PEM readers skip text outside the blocks. */
export const withAcmeDirectory = (pem: string, directory: string | undefined): string =>
  directory === undefined ? pem : `${DIRECTORY_PREFIX}${directory}\n${pem}`;

/** True if the bundle was ordered from another ACME server. Bundles of earlier releases do not say, and pass. */
export const isFromOtherDirectory = (pem: string, directory: string | undefined): boolean =>
  pem.startsWith(DIRECTORY_PREFIX) && !pem.startsWith(withAcmeDirectory('', directory));

/** The certificate's status as published in the discovery etcd. */
export const certificateStatusOf = (certificate: X509Certificate): Partial<PublicCertificate> => ({
  fingerprint: certificate.fingerprint256,
  notAfter: new Date(certificate.validTo).toISOString(),
  renewAt: new Date(renewalTimeOf(certificate.toString())).toISOString(),
});

/** Object name of the ACME account key in the zone store. */
export const ACME_ACCOUNT_KEY_OBJECT = 'account.pem';
/** Object name of a host's certificate bundle in the zone store. */
export const certificateObjectName = (host: string): string => `names/${host}.pem`;
