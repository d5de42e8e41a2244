import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import forge from 'node-forge';
import * as x509 from '../../connections/x509.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { subjectName, validateKeyPair, validity, type KeyPair } from './certificate.ts';

export interface SigningOptions {
  readonly profile: Pick<
    CertificateProfile,
    'id' | 'commonName' | 'organization' | 'dnsNames' | 'ipAddresses' | 'usages' | 'lifetimeDays'
  >;
  readonly authority: KeyPair;
  readonly notBefore: Date;
  readonly serial: string;
}

/**
 * Signs a CSR. Only its public key is used; subject, names and usages come from the profile, so a machine cannot
 * request another identity. The same input gives the same certificate.
 *
 * @throws {ZonewrightError} `MachineFailed` if the CSR is unreadable or not self-signed, or if its key is weak
 */
export const signCsr = ({ csrPem, ...signing }: SigningOptions & { readonly csrPem: string }): string =>
  signPublicKey(requestedKey(csrPem, signing.profile.id), signing);

/** Like `signCsr`, for a bare public key whose owner the caller has already authenticated. */
export function signPublicKey(
  publicKey: forge.pki.rsa.PublicKey,
  { profile, authority, notBefore, serial }: SigningOptions,
): string {
  validateKeyPair(`the CA of "${profile.id}"`, authority.certificatePem, authority.keyPem);
  const issuer = new X509Certificate(authority.certificatePem);
  const key = createPublicKey(forge.pki.publicKeyToPem(publicKey));
  const extensions = [
    x509.basicConstraints('leaf'),
    // Only servers need key encipherment, for RSA key exchange in TLS 1.2 (RFC 5480, section 3).
    profile.usages.includes('server')
      ? x509.keyUsage('digitalSignature', 'keyEncipherment')
      : x509.keyUsage('digitalSignature'),
    x509.extendedKeyUsage(...profile.usages),
    x509.subjectAltName(...profile.dnsNames.map(x509.dnsName), ...profile.ipAddresses.map(x509.ipAddress)),
    x509.subjectKeyId(key, 'sha1'),
    x509.authorityKeyId(issuer),
  ];
  return x509.signCertificate(
    {
      subject: subjectName(profile),
      issuer,
      key,
      serial,
      ...validity(notBefore, profile.lifetimeDays),
      extensions,
    },
    createPrivateKey(authority.keyPem),
  );
}

/** Validates a CSR as `signCsr` does, and returns its public key as PEM. */
export const csrPublicKey = (csrPem: string, profileId: string): string =>
  forge.pki.publicKeyToPem(requestedKey(csrPem, profileId));

function requestedKey(csrPem: string, profileId: string): forge.pki.rsa.PublicKey {
  let request: forge.pki.CertificateSigningRequest;
  try {
    request = forge.pki.certificationRequestFromPem(csrPem);
    if (!request.verify()) throw new Error('signature does not match');
  } catch (cause) {
    throw new ZonewrightError(
      'MachineFailed',
      `Cannot sign request "${profileId}": expected a PKCS #10 request signed with its own RSA key`,
      { cause },
    );
  }
  return requireStrongKey(forge.pki.publicKeyToPem(request.publicKey as forge.pki.rsa.PublicKey), profileId);
}

/** @throws {ZonewrightError} `MachineFailed` unless this is an RSA key of 2048 to 4096 bits */
export function requireStrongKey(publicKeyPem: string, profileId: string): forge.pki.rsa.PublicKey {
  const bits = createPublicKey(publicKeyPem).asymmetricKeyDetails?.modulusLength ?? 0;
  if (bits < 2048 || bits > 4096) {
    throw new ZonewrightError(
      'MachineFailed',
      `Cannot sign request "${profileId}": its key has ${bits} bits, expected 2048 to 4096`,
    );
  }
  return forge.pki.publicKeyFromPem(publicKeyPem);
}
