/**
 * Signs and inspects the certificates of a PKICatalog (RFC 5280). The ASN.1 is built here, because node-forge's
 * certificates support only RSA, and an existing CA can have any subject and an ECDSA key.
 */
import { createHash, createPublicKey, randomBytes, sign, X509Certificate, type KeyObject } from 'node:crypto';
import ipaddr from 'ipaddr.js';
import forge from 'node-forge';
import { DAY, MINUTE } from '../../domain/durations.ts';
import type { CertificateEntry } from '../../domain/pki-catalog/entries.ts';
import { canonicalHost, isAddress } from '../../domain/pki-catalog/hosts.ts';

const AUTHORITY_DAYS = 3_650;
const CERTIFICATE_DAYS = 365;

export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

type Subject = Pick<CertificateEntry, 'commonName' | 'groups'>;
type Asn1 = forge.asn1.Asn1;
const { Class, Type } = forge.asn1;

const primitive = (type: forge.asn1.Type, bytes: Buffer): Asn1 =>
  forge.asn1.create(Class.UNIVERSAL, type, false, bytes.toString('latin1'));
const tagged = (tag: number, value: Buffer | Asn1[]): Asn1 =>
  Array.isArray(value)
    ? forge.asn1.create(Class.CONTEXT_SPECIFIC, tag, true, value)
    : forge.asn1.create(Class.CONTEXT_SPECIFIC, tag, false, value.toString('latin1'));
const sequence = (...items: Asn1[]): Asn1 => forge.asn1.create(Class.UNIVERSAL, Type.SEQUENCE, true, items);
const oid = (id: string): Asn1 =>
  primitive(Type.OID, Buffer.from(forge.asn1.oidToDer(id).getBytes(), 'latin1'));
const toDer = (value: Asn1): Buffer => Buffer.from(forge.asn1.toDer(value).getBytes(), 'latin1');
const fromDer = (der: Buffer): Asn1 => forge.asn1.fromDer(der.toString('latin1'));
const itemsOf = (value: Asn1 | undefined): Asn1[] => (Array.isArray(value?.value) ? value.value : []);
const bytesOf = ({ value }: Asn1): Buffer => Buffer.from(value as string, 'latin1');
const TRUE = primitive(Type.BOOLEAN, Buffer.of(0xff));

const OIDS = {
  commonName: '2.5.4.3',
  organization: '2.5.4.10',
  subjectKeyId: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
} as const;

/** Signature algorithms with SHA-256, by the type of the CA's key. */
const ALGORITHMS: Readonly<Record<string, Asn1>> = {
  rsa: sequence(oid('1.2.840.113549.1.1.11'), primitive(Type.NULL, Buffer.of())),
  ec: sequence(oid('1.2.840.10045.4.3.2')),
};
export const canSignWith = (key: KeyObject): boolean => (key.asymmetricKeyType ?? '') in ALGORITHMS;

/** Key usages as bit strings: the number of unused bits, then the bits. */
const KEY_USAGE = {
  certificateAndCrlSigning: Buffer.of(1, 0b0000_0110),
  signature: Buffer.of(7, 0b1000_0000),
  signatureAndKeyEncipherment: Buffer.of(5, 0b1010_0000),
} as const;

const extension = (id: string, value: Asn1, ...critical: [] | [typeof TRUE]): Asn1 =>
  sequence(oid(id), ...critical, primitive(Type.OCTETSTRING, toDer(value)));

function distinguishedName({ commonName, groups }: Subject): Asn1 {
  const attribute = (id: string, text: string): Asn1 =>
    forge.asn1.create(Class.UNIVERSAL, Type.SET, true, [
      sequence(oid(id), primitive(Type.UTF8, Buffer.from(text))),
    ]);
  return sequence(
    ...groups.map((group) => attribute(OIDS.organization, group)),
    attribute(OIDS.commonName, commonName),
  );
}

function time(ms: number): Asn1 {
  const digits = `${new Date(ms).toISOString().slice(0, 19).replaceAll(/\D/g, '')}Z`;
  return digits < '2050'
    ? primitive(Type.UTCTIME, Buffer.from(digits.slice(2)))
    : primitive(Type.GENERALIZEDTIME, Buffer.from(digits));
}

interface Contents {
  readonly subject: Asn1;
  readonly issuer: Asn1;
  /** The subject's private key. */
  readonly key: KeyObject;
  readonly notAfter: number;
  readonly extensions: readonly Asn1[];
}

function signedPem(
  { subject, issuer, key, notAfter, extensions }: Contents,
  signer: KeyObject,
  now: number,
): string {
  const algorithm = ALGORITHMS[signer.asymmetricKeyType ?? '']!;
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const keyId = createHash('sha256').update(publicKey).digest().subarray(0, 20);
  const toBeSigned = sequence(
    tagged(0, [primitive(Type.INTEGER, Buffer.of(2))]),
    primitive(Type.INTEGER, Buffer.concat([Buffer.of(1), randomBytes(15)])),
    algorithm,
    issuer,
    // Backdated for machines whose clock is behind.
    sequence(time(now - 5 * MINUTE), time(notAfter)),
    subject,
    fromDer(publicKey),
    tagged(3, [sequence(...extensions, extension(OIDS.subjectKeyId, primitive(Type.OCTETSTRING, keyId)))]),
  );
  const signature = Buffer.concat([Buffer.of(0), sign('sha256', toDer(toBeSigned), signer)]);
  return new X509Certificate(
    toDer(sequence(toBeSigned, algorithm, primitive(Type.BITSTRING, signature))),
  ).toString();
}

/** A self-signed CA that can sign certificates, but no intermediate CAs. */
export function signAuthority(name: string, key: KeyObject, now: number): string {
  const subject = distinguishedName({ commonName: name, groups: ['Kubernetes'] });
  const extensions = [
    extension(OIDS.basicConstraints, sequence(TRUE, primitive(Type.INTEGER, Buffer.of(0))), TRUE),
    extension(OIDS.keyUsage, primitive(Type.BITSTRING, KEY_USAGE.certificateAndCrlSigning), TRUE),
  ];
  return signedPem(
    { subject, issuer: subject, key, notAfter: now + AUTHORITY_DAYS * DAY, extensions },
    key,
    now,
  );
}

/** A certificate for both servers and clients, because a catalog does not tell them apart. It never outlives its CA. */
export function signEntry(
  entry: CertificateEntry,
  key: KeyObject,
  authority: Authority,
  now: number,
): string {
  const { name: issuer, keyId } = issuerOf(authority.certificate);
  const usage = key.asymmetricKeyType === 'rsa' ? KEY_USAGE.signatureAndKeyEncipherment : KEY_USAGE.signature;
  const altNames = entry.hosts.map((host) =>
    isAddress(host) ? tagged(7, Buffer.from(ipaddr.parse(host).toByteArray())) : tagged(2, Buffer.from(host)),
  );
  const extensions = [
    extension(OIDS.basicConstraints, sequence(), TRUE),
    extension(OIDS.keyUsage, primitive(Type.BITSTRING, usage), TRUE),
    extension(OIDS.extendedKeyUsage, sequence(oid(OIDS.serverAuth), oid(OIDS.clientAuth))),
    ...(altNames.length === 0 ? [] : [extension(OIDS.subjectAltName, sequence(...altNames))]),
    ...(keyId === undefined ? [] : [extension(OIDS.authorityKeyId, sequence(tagged(0, keyId)))]),
  ];
  const notAfter = Math.min(now + CERTIFICATE_DAYS * DAY, expiryOf(authority.certificate));
  return signedPem(
    { subject: distinguishedName(entry), issuer, key, notAfter, extensions },
    authority.key,
    now,
  );
}

/** A CA's subject and key id exactly as it has them, because clients compare bytes to build the chain. */
function issuerOf(certificate: X509Certificate): { readonly name: Asn1; readonly keyId: Buffer | undefined } {
  const fields = itemsOf(itemsOf(fromDer(certificate.raw))[0]);
  const [, , , , name] = fields.filter(({ tagClass }) => tagClass === Class.UNIVERSAL);
  const extensions = fields.find(
    ({ tagClass, type }) => tagClass === Class.CONTEXT_SPECIFIC && Number(type) === 3,
  );
  const keyId = itemsOf(itemsOf(extensions)[0])
    .map(itemsOf)
    .find(([id]) => id?.value === oid(OIDS.subjectKeyId).value)
    ?.at(-1);
  return { name: name!, keyId: keyId && bytesOf(fromDer(bytesOf(keyId))) };
}

export const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Reads the fields of a certificate that a catalog decides. */
export function identityOf(certificate: X509Certificate): Subject & Pick<CertificateEntry, 'hosts'> {
  const { CN = '', O = [] } = certificate.toLegacyObject().subject ?? {};
  const altNames = certificate.subjectAltName?.split(', ') ?? [];
  return {
    commonName: String(CN),
    groups: [O].flat(),
    hosts: altNames.map((name) => canonicalHost(name.replace(/^(DNS|IP Address):/, ''))),
  };
}
