/** Signs and inspects the certificates of a PKICatalog. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import * as x509 from '../../connections/x509.ts';
import { DAY, MINUTE } from '../../domain/durations.ts';
import type { CertificateEntry } from '../../domain/pki-catalog/entries.ts';
import { canonicalHost } from '../../domain/pki-catalog/hosts.ts';

export { canSignWith } from '../../connections/x509.ts';

const AUTHORITY_DAYS = 3_650;
const CERTIFICATE_DAYS = 365;
/** Certificates are backdated for machines whose clock is behind. */
const BACKDATED_MS = 5 * MINUTE;

export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

/** A self-signed CA that can sign certificates, but no intermediate CAs. */
export function signAuthority(name: string, key: KeyObject, now: number): string {
  const contents = {
    subject: x509.distinguishedName(name, ['Kubernetes']),
    notBefore: now - BACKDATED_MS,
    notAfter: now + AUTHORITY_DAYS * DAY,
    extensions: x509.caExtensions(key, 'sha256'),
  };
  return x509.signCertificate(contents, key);
}

/** A certificate for both servers and clients, because a catalog does not tell them apart. It never outlives its CA. */
export function signEntry(
  entry: CertificateEntry,
  key: KeyObject,
  authority: Authority,
  now: number,
): string {
  const contents = {
    subject: x509.distinguishedName(entry.commonName, entry.groups),
    issuer: authority.certificate,
    key,
    notBefore: now - BACKDATED_MS,
    notAfter: Math.min(now + CERTIFICATE_DAYS * DAY, expiryOf(authority.certificate)),
    extensions: [
      x509.basicConstraints('leaf'),
      key.asymmetricKeyType === 'rsa'
        ? x509.keyUsage('digitalSignature', 'keyEncipherment')
        : x509.keyUsage('digitalSignature'),
      x509.extendedKeyUsage('server', 'client'),
      x509.subjectAltName(...entry.hosts.map(x509.dnsNameOrAddress)),
      x509.authorityKeyId(authority.certificate),
      x509.subjectKeyId(key, 'sha256'),
    ],
  };
  return x509.signCertificate(contents, authority.key);
}

export const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Reads the fields of a certificate that a catalog decides. */
export function identityOf(
  certificate: X509Certificate,
): Pick<CertificateEntry, 'commonName' | 'groups' | 'hosts'> {
  const { CN = '', O = [] } = certificate.toLegacyObject().subject ?? {};
  const altNames = certificate.subjectAltName?.split(', ') ?? [];
  return {
    commonName: String(CN),
    groups: [O].flat(),
    hosts: altNames.map((name) => canonicalHost(name.replace(/^(DNS|IP Address):/, ''))),
  };
}
