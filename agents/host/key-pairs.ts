import { createPrivateKey, createPublicKey, generateKeyPair, sign, X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import forge from 'node-forge';
import type { MachineFiles } from './files.ts';

/** Types a function that node-forge exports but does not declare. */
const toBeSigned = forge.pki as unknown as {
  getCertificationRequestInfo(request: forge.pki.CertificateSigningRequest): forge.asn1.Asn1;
};

/** Size of generated keys. They are RSA keys, because node-forge supports no other type in signing requests. */
const KEY_BITS = 2048;

/** Generates a private key as PEM. */
export async function generateKey(): Promise<string> {
  const { privateKey } = await promisify(generateKeyPair)('rsa', {
    modulusLength: KEY_BITS,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  return privateKey;
}

/** Returns the key at `<path>.key`, generating it if it does not exist. The key never leaves the machine. */
export async function ensureKey(files: MachineFiles, path: string, owner: string): Promise<string> {
  const existing = files.read(`${path}.key`);
  if (existing !== undefined) {
    files.write({ path: `${path}.key`, text: existing, mode: 0o600, owner });
    return existing;
  }
  if (files.read(`${path}.crt`) !== undefined) {
    throw new Error(`Cannot use "${path}": its certificate exists, its key does not`);
  }
  const privateKey = await generateKey();
  files.write({ path: `${path}.key`, text: privateKey, mode: 0o600, owner });
  return privateKey;
}

export const publicKeyPemOf = (keyPem: string): string =>
  createPublicKey(keyPem).export({ type: 'spki', format: 'pem' }).toString();

/**
 * Creates a PKCS #10 request. Node's crypto signs it, so the private key is never parsed by JavaScript. The subject is
 * informational: the CA uses only the public key.
 */
export function createSigningRequest(keyPem: string, profileId: string): string {
  const request = forge.pki.createCertificationRequest();
  request.publicKey = forge.pki.publicKeyFromPem(publicKeyPemOf(keyPem));
  request.setSubject([{ name: 'commonName', value: profileId }]);
  request.siginfo.algorithmOid = request.signatureOid = forge.pki.oids['sha256WithRSAEncryption'] ?? '';
  const der = forge.asn1.toDer(toBeSigned.getCertificationRequestInfo(request)).getBytes();
  request.signature = sign('sha256', Buffer.from(der, 'latin1'), keyPem).toString('latin1');
  return forge.pki.certificationRequestToPem(request).replaceAll('\r\n', '\n');
}

/** When a certificate is due for renewal: after two thirds of its lifetime. */
export function renewalTimeOf(certificatePem: string): number {
  const { validFrom, validTo } = new X509Certificate(certificatePem);
  const from = Date.parse(validFrom);
  const to = Date.parse(validTo);
  return to - (to - from) / 3;
}

/**
 * True if the certificate matches the key, is signed by the CA, and is not yet due for renewal.
 *
 * @param authorityPem a bundle during a rotation, of which only the first CA counts: it is the one that signs
 */
export function isCertificateUsable(
  certificatePem: string | undefined,
  keyPem: string,
  authorityPem: string | undefined,
  now = Date.now(),
): boolean {
  if (certificatePem === undefined || authorityPem === undefined) return false;
  const certificate = new X509Certificate(certificatePem);
  const authority = new X509Certificate(authorityPem);
  return (
    certificate.checkPrivateKey(createPrivateKey(keyPem)) &&
    certificate.verify(authority.publicKey) &&
    now < renewalTimeOf(certificatePem)
  );
}
