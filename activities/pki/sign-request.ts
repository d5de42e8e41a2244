import { createPublicKey } from 'node:crypto';
import forge from 'node-forge';
import { ZonewrightError } from '../../domain/errors.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { validateKeyPair, signCertificate, type KeyPair } from './certificate.ts';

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
  const issuer = forge.pki.certificateFromPem(authority.certificatePem);
  return signCertificate(
    {
      subject: profile,
      issuer: issuer.subject.attributes,
      publicKey,
      serial,
      notBefore,
      lifetimeDays: profile.lifetimeDays,
      extensions: [
        { name: 'basicConstraints', critical: true, cA: false },
        // Only servers need key encipherment, for RSA key exchange in TLS 1.2 (RFC 5480, section 3).
        {
          name: 'keyUsage',
          critical: true,
          digitalSignature: true,
          keyEncipherment: profile.usages.includes('server'),
        },
        {
          name: 'extKeyUsage',
          serverAuth: profile.usages.includes('server'),
          clientAuth: profile.usages.includes('client'),
        },
        ...subjectAltName(profile),
        { name: 'subjectKeyIdentifier' },
        {
          name: 'authorityKeyIdentifier',
          keyIdentifier: issuer.generateSubjectKeyIdentifier().getBytes(),
        },
      ],
    },
    authority.keyPem,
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

function subjectAltName(profile: SigningOptions['profile']): readonly Readonly<Record<string, unknown>>[] {
  const altNames = [
    ...profile.dnsNames.map((value) => ({ type: 2, value })),
    ...profile.ipAddresses.map((ip) => ({ type: 7, ip })),
  ];
  return altNames.length > 0 ? [{ name: 'subjectAltName', altNames }] : [];
}
