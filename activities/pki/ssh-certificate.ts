/**
 * Signs OpenSSH certificates for RSA keys.
 * https://cvsweb.openbsd.org/src/usr.bin/ssh/PROTOCOL.certkeys
 */
import { createHash, createPublicKey, sign } from 'node:crypto';
import type { KeyPair } from './certificate.ts';

export interface SshCertificateContents {
  readonly of: 'person' | 'host';
  /** The public key to certify, as PEM. */
  readonly publicKey: string;
  /** The identity that sshd logs on login. */
  readonly keyId: string;
  /** Hostnames for a host certificate, or the access level for a user certificate. */
  readonly principals: readonly string[];
  readonly from: Date;
  readonly to: Date;
}

const TYPE = 'ssh-rsa-cert-v01@openssh.com';
/** Extensions of user certificates. OpenSSH requires them to be sorted. */
const USER_EXTENSIONS = ['permit-port-forwarding', 'permit-pty'];

/** Returns the certificate in the one-line format of `id_rsa-cert.pub`. Deterministic. */
export function signSshCertificate(contents: SshCertificateContents, authority: KeyPair): string {
  const { of, publicKey, keyId, principals, from, to } = contents;
  const hash = createHash('sha256').update(JSON.stringify(contents)).digest();
  const body = Buffer.concat([
    text(TYPE),
    text(hash),
    numbersOf(publicKey),
    hash.subarray(0, 8),
    uint32(of === 'person' ? 1 : 2),
    text(keyId),
    text(Buffer.concat(principals.map(text))),
    seconds(from),
    seconds(to),
    text(''),
    text(of === 'person' ? Buffer.concat(USER_EXTENSIONS.flatMap((name) => [text(name), text('')])) : ''),
    text(''),
    text(blobOf(authority.certificatePem)),
  ]);
  const signature = Buffer.concat([text('rsa-sha2-512'), text(sign('sha512', body, authority.keyPem))]);
  return `${TYPE} ${Buffer.concat([body, text(signature)]).toString('base64')} ${keyId}`;
}

/** Formats the public key of a PEM key or certificate as an `authorized_keys` line. */
export const sshPublicKey = (pem: string): string => `ssh-rsa ${blobOf(pem).toString('base64')}`;

const blobOf = (pem: string): Buffer => Buffer.concat([text('ssh-rsa'), numbersOf(pem)]);

function numbersOf(pem: string): Buffer {
  const { e = '', n = '' } = createPublicKey(pem).export({ format: 'jwk' });
  return Buffer.concat([e, n].map((number) => mpint(Buffer.from(number, 'base64url'))));
}

/** Encodes an mpint (RFC 4251, section 5). A leading zero byte keeps a number with the high bit set positive. */
const mpint = (bytes: Buffer): Buffer =>
  text((bytes[0] ?? 0) > 127 ? Buffer.concat([Buffer.alloc(1), bytes]) : bytes);

function text(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value as string);
  return Buffer.concat([uint32(bytes.length), bytes]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function seconds(time: Date): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(Math.floor(time.getTime() / 1000)));
  return bytes;
}
