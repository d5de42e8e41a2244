/**
 * Builds and signs every X.509 certificate that zonewright issues (RFC 5280). The ASN.1 is assembled here, because
 * node-forge's certificates support only RSA, and an existing CA can have any subject and an ECDSA key.
 */
import { createHash, createPublicKey, randomBytes, sign, X509Certificate, type KeyObject } from 'node:crypto';
import ipaddr from 'ipaddr.js';
import forge from 'node-forge';
import { isAddress } from '../domain/pki-catalog/hosts.ts';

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
  server: '1.3.6.1.5.5.7.3.1',
  client: '1.3.6.1.5.5.7.3.2',
} as const;

/** Signature algorithms with SHA-256, by the type of the signing key. */
const ALGORITHMS: Readonly<Record<string, Asn1>> = {
  rsa: sequence(oid('1.2.840.113549.1.1.11'), primitive(Type.NULL, Buffer.of())),
  ec: sequence(oid('1.2.840.10045.4.3.2')),
};
export const canSignWith = (key: KeyObject): boolean => (key.asymmetricKeyType ?? '') in ALGORITHMS;

export interface CertificateContents {
  readonly subject: Asn1;
  /** The CA that signs (default: the certificate is self-signed). */
  readonly issuer?: X509Certificate;
  /** The subject's key (default: the signing key). Only its public half is used. */
  readonly key?: KeyObject;
  /** Positive, in hexadecimal, at most 20 bytes (default: 16 random bytes). */
  readonly serial?: string;
  /** In milliseconds since 1970, like `notAfter`. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** In the certificate's order. `undefined` entries are skipped. */
  readonly extensions: readonly (Asn1 | undefined)[];
}

/** Returns the certificate as PEM. The same contents, serial and RSA key give the same certificate. */
export function signCertificate(contents: CertificateContents, signingKey: KeyObject): string {
  const { subject, issuer, key = signingKey, serial = `01${randomBytes(15).toString('hex')}` } = contents;
  const algorithm = ALGORITHMS[signingKey.asymmetricKeyType ?? '']!;
  const toBeSigned = sequence(
    tagged(0, [primitive(Type.INTEGER, Buffer.of(2))]),
    serialNumber(serial),
    algorithm,
    issuer === undefined ? subject : subjectOf(issuer),
    sequence(time(contents.notBefore), time(contents.notAfter)),
    subject,
    fromDer(publicHalf(key).export({ type: 'spki', format: 'der' })),
    tagged(3, [sequence(...contents.extensions.filter((one) => one !== undefined))]),
  );
  const signature = Buffer.concat([Buffer.of(0), sign('sha256', toDer(toBeSigned), signingKey)]);
  const certificate = sequence(toBeSigned, algorithm, primitive(Type.BITSTRING, signature));
  return new X509Certificate(toDer(certificate)).toString();
}

const publicHalf = (key: KeyObject): KeyObject => (key.type === 'public' ? key : createPublicKey(key));

function serialNumber(hex: string): Asn1 {
  const bytes = Buffer.from(hex.length % 2 ? `0${hex}` : hex, 'hex');
  if (!/^(?=.*[1-9a-f])[0-9a-f]{1,40}$/.test(hex) || bytes.readUInt8() > 127) {
    throw new RangeError(
      `Cannot use serial "${hex}": expected a positive number of at most 20 bytes in hexadecimal`,
    );
  }
  return primitive(Type.INTEGER, bytes);
}

function time(ms: number): Asn1 {
  const digits = `${new Date(ms).toISOString().slice(0, 19).replaceAll(/\D/g, '')}Z`;
  return digits < '2050'
    ? primitive(Type.UTCTIME, Buffer.from(digits.slice(2)))
    : primitive(Type.GENERALIZEDTIME, Buffer.from(digits));
}

const attribute = (id: string, text: string, type: forge.asn1.Type = Type.UTF8): Asn1 =>
  forge.asn1.create(Class.UNIVERSAL, Type.SET, true, [sequence(oid(id), primitive(type, Buffer.from(text)))]);

export const distinguishedName = (commonName: string, organizations: readonly string[]): Asn1 =>
  sequence(
    ...organizations.map((organization) => attribute(OIDS.organization, organization)),
    attribute(OIDS.commonName, commonName),
  );

/** A name in PrintableString instead of UTF8String. A renewed CA must keep its encoding, because clients compare bytes. */
export const printableName = (commonName: string): Asn1 =>
  sequence(attribute(OIDS.commonName, commonName, Type.PRINTABLESTRING));

const fieldsOf = ({ raw }: X509Certificate): Asn1[] => itemsOf(itemsOf(fromDer(raw))[0]);

/** A CA's subject exactly as its certificate encodes it, because clients compare bytes to build the chain. */
const subjectOf = (authority: X509Certificate): Asn1 =>
  fieldsOf(authority).filter(({ tagClass }) => tagClass === Class.UNIVERSAL)[4]!;

const extension = (id: string, value: Asn1, { critical = false } = {}): Asn1 =>
  sequence(oid(id), ...(critical ? [TRUE] : []), primitive(Type.OCTETSTRING, toDer(value)));

const CONSTRAINTS = {
  leaf: sequence(),
  ca: sequence(TRUE),
  caWithoutIntermediates: sequence(TRUE, primitive(Type.INTEGER, Buffer.of(0))),
} as const;

export const basicConstraints = (kind: keyof typeof CONSTRAINTS, { critical = true } = {}): Asn1 =>
  extension(OIDS.basicConstraints, CONSTRAINTS[kind], { critical });

/** The position of each key usage in the bit string. */
const KEY_USAGE_BITS = { digitalSignature: 0, keyEncipherment: 2, keyCertSign: 5, cRLSign: 6 } as const;

export function keyUsage(...usages: (keyof typeof KEY_USAGE_BITS)[]): Asn1 {
  const positions = usages.map((usage) => KEY_USAGE_BITS[usage]);
  const bits = positions.reduce<number>((byte, position) => byte | (0x80 >> position), 0);
  const unusedBits = 7 - Math.max(...positions);
  return extension(OIDS.keyUsage, primitive(Type.BITSTRING, Buffer.of(unusedBits, bits)), { critical: true });
}

export function extendedKeyUsage(...usages: ('server' | 'client')[]): Asn1 {
  const inOrder = (['server', 'client'] as const).filter((usage) => usages.includes(usage));
  return extension(OIDS.extendedKeyUsage, sequence(...inOrder.map((usage) => oid(OIDS[usage]))));
}

export const dnsName = (name: string): Asn1 => tagged(2, Buffer.from(name));
export const ipAddress = (address: string): Asn1 =>
  tagged(7, Buffer.from(ipaddr.parse(address).toByteArray()));
export const dnsNameOrAddress = (host: string): Asn1 => (isAddress(host) ? ipAddress(host) : dnsName(host));

export const subjectAltName = (...names: Asn1[]): Asn1 | undefined =>
  names.length === 0 ? undefined : extension(OIDS.subjectAltName, sequence(...names));

/** Identifies an RSA key by its SHA-1 (RFC 5280, 4.2.1.2), or any key by 20 bytes of its SHA-256. */
export function subjectKeyId(key: KeyObject, hash: 'sha1' | 'sha256'): Asn1 {
  const der = publicHalf(key).export({ type: hash === 'sha1' ? 'pkcs1' : 'spki', format: 'der' });
  const id = createHash(hash).update(der).digest().subarray(0, 20);
  return extension(OIDS.subjectKeyId, primitive(Type.OCTETSTRING, id));
}

/** Repeats the CA's subject key id, if it has one. */
export function authorityKeyId(authority: X509Certificate): Asn1 | undefined {
  const extensions = fieldsOf(authority).find(
    ({ tagClass, type }) => tagClass === Class.CONTEXT_SPECIFIC && Number(type) === 3,
  );
  const keyId = itemsOf(itemsOf(extensions)[0])
    .map(itemsOf)
    .find(([id]) => id?.value === oid(OIDS.subjectKeyId).value)
    ?.at(-1);
  return keyId && extension(OIDS.authorityKeyId, sequence(tagged(0, bytesOf(fromDer(bytesOf(keyId))))));
}

/** The extensions of a CA that can sign certificates, but no intermediate CAs. */
export const caExtensions = (key: KeyObject, keyIdHash: 'sha1' | 'sha256'): Asn1[] => [
  basicConstraints('caWithoutIntermediates'),
  keyUsage('keyCertSign', 'cRLSign'),
  subjectKeyId(key, keyIdHash),
];

export const privateKeyPem = (key: KeyObject): string =>
  key.export({ type: 'pkcs8', format: 'pem' }).toString();
