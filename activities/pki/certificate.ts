import { createPrivateKey, X509Certificate } from 'node:crypto';
import { distinguishedName, type CertificateContents } from '../../connections/x509.ts';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';

/** The longest certificate lifetime allowed: a year more than any CA's. Keeps dates within the range of UTCTime. */
const MAX_LIFETIME_DAYS = 4015;

/** Backdates `notBefore` by a minute, so machines whose clock is behind accept the certificate. */
export const backdatedNotBefore = (requestedAt: Date): Date => new Date(requestedAt.getTime() - MINUTE);

/** @throws {RangeError} if the lifetime is not positive, or too long */
export function validity(
  notBefore: Date,
  lifetimeDays: number,
): Pick<CertificateContents, 'notBefore' | 'notAfter'> {
  if (!(lifetimeDays > 0 && lifetimeDays <= MAX_LIFETIME_DAYS))
    throw new RangeError(
      `Cannot sign a certificate for ${lifetimeDays} days: expected 1 to ${MAX_LIFETIME_DAYS}`,
    );
  return { notBefore: notBefore.getTime(), notAfter: notBefore.getTime() + lifetimeDays * DAY };
}

export interface CertificateSubject {
  readonly commonName: string;
  readonly organization?: string;
}

export const subjectName = ({
  commonName,
  organization,
}: CertificateSubject): CertificateContents['subject'] =>
  distinguishedName(commonName, organization === undefined ? [] : [organization]);

export interface ParsedCertificate {
  readonly commonName: string;
  readonly organization?: string;
  readonly issuerCommonName: string;
  readonly serial: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** Subject alternative names in Node.js's format: `DNS:name`, `IP Address:10.0.0.1`. */
  readonly subjectAltNames: readonly string[];
  readonly isAuthority: boolean;
  /** SHA-256 of the DER, upper-case hexadecimal with colons. */
  readonly fingerprint: string;
  readonly publicKeyPem: string;
}

/** @throws {ZonewrightError} if the text is not a PEM certificate */
export function parseCertificate(pem: string): ParsedCertificate {
  const certificate = x509(pem);
  const subject = nameParts(certificate.subject);
  return {
    commonName: subject['CN'] ?? '',
    ...(subject['O'] === undefined ? {} : { organization: subject['O'] }),
    issuerCommonName: nameParts(certificate.issuer)['CN'] ?? '',
    serial: certificate.serialNumber.toLowerCase(),
    notBefore: new Date(certificate.validFrom),
    notAfter: new Date(certificate.validTo),
    subjectAltNames: certificate.subjectAltName?.split(', ') ?? [],
    isAuthority: certificate.ca,
    fingerprint: certificate.fingerprint256,
    publicKeyPem: certificate.publicKey.export({ type: 'spki', format: 'pem' }).toString(),
  };
}

/** A certificate with its key. */
export interface KeyPair {
  readonly certificatePem: string;
  readonly keyPem: string;
}

/**
 * Validates that a stored certificate and key both exist and match. A missing half is never regenerated, because
 * that would silently break everything that trusts the old pair.
 *
 * @returns `undefined` if neither exists
 * @throws {ZonewrightError} `ForeignResource` if only one exists, or if they do not match
 */
export function validateKeyPair(
  what: string,
  certificatePem: string | undefined,
  keyPem: string | undefined,
): KeyPair | undefined {
  if (certificatePem === undefined && keyPem === undefined) return undefined;
  if (certificatePem === undefined || keyPem === undefined) {
    const [present, missing] = keyPem === undefined ? ['certificate', 'key'] : ['key', 'certificate'];
    throw new ZonewrightError(
      'ForeignResource',
      `Cannot use ${what}: its ${present} exists, its ${missing} does not`,
    );
  }
  if (!x509(certificatePem).checkPrivateKey(createPrivateKey(keyPem))) {
    throw new ZonewrightError(
      'ForeignResource',
      `Cannot use ${what}: its key does not match its certificate`,
    );
  }
  return { certificatePem, keyPem };
}

function x509(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    throw new ZonewrightError('ForeignResource', 'Cannot read certificate: expected PEM', { cause });
  }
}

const nameParts = (name: string): Record<string, string> =>
  Object.fromEntries(
    name.split('\n').map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
