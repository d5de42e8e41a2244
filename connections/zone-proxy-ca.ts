/** The zone proxy's own certificate authority (`zoneProxy.caKeyFile`): creates it, and issues and renews the proxy's certificate. */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import forge from 'node-forge';
import { DAY, HOUR } from '../domain/durations.ts';
import { ClientError } from './errors.ts';
import { hostOfAddress } from './served-certificate.ts';

const CA_DAYS = 7_300;
const CERTIFICATE_DAYS = 90;
const CA_NAME = [{ name: 'commonName', value: 'zonewright zone proxy CA' }];
/** The types of subject alternative names (RFC 5280, 4.2.1.6). */
const ALT_NAME_TYPES = { dns: 2, ip: 7 } as const;

export interface ProxyCertificateFiles {
  /** The host:port at which borders reach the proxy. The certificate names its host. */
  readonly address: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly caKeyFile: string;
}

export interface ProxyCa {
  readonly certificatePem: string;
  readonly keyPem: string;
}

/** Creates a CA in memory. */
export function createProxyCa(now: number = Date.now()): ProxyCa {
  const keyPem = generateKey();
  return { keyPem, certificatePem: signCaCertificate(keyPem, now) };
}

/**
 * Writes whichever of the CA and the proxy's certificate is missing or past half of its lifetime. Renewal keeps both keys:
 * borders trust the CA's key, and the proxy signs the tokens of running activities with its own.
 *
 * @throws {ClientError} if the CA's key is lost or belongs to another certificate
 */
export function ensureProxyCertificate(files: ProxyCertificateFiles, now: number = Date.now()): void {
  const ca = ensureCa(files, now);
  const host = hostOfAddress(files.address);
  if (!existsSync(files.keyFile)) writeAtomically(files.keyFile, generateKey(), 0o600);
  const keyPem = readFileSync(files.keyFile, 'utf8');
  const current = readCertificate(files.certFile);
  const isUsable =
    current !== undefined &&
    !needsRenewal(current, now) &&
    (isIP(host) ? current.checkIP(host) : current.checkHost(host)) !== undefined &&
    current.checkPrivateKey(createPrivateKey(keyPem)) &&
    current.verify(createPublicKey(ca.keyPem));
  if (!isUsable) writeAtomically(files.certFile, signServerCertificate(host, keyPem, ca, now), 0o644);
}

function ensureCa({ caFile, caKeyFile }: ProxyCertificateFiles, now: number): ProxyCa {
  const expectation = 'the original key from a backup, because existing zones trust only that CA';
  if (!existsSync(caKeyFile)) {
    if (existsSync(caFile))
      throw new ClientError('usage', `Cannot use the CA "${caFile}": its key "${caKeyFile}" is missing`, {
        expectation,
      });
    writeAtomically(caKeyFile, generateKey(), 0o600);
  }
  const keyPem = readFileSync(caKeyFile, 'utf8');
  const current = readCertificate(caFile);
  if (current?.checkPrivateKey(createPrivateKey(keyPem)) === false)
    throw new ClientError('usage', `Cannot use the CA "${caFile}": "${caKeyFile}" is not its key`, {
      expectation,
    });
  if (current !== undefined && current.subject !== `CN=${CA_NAME[0]?.value}`)
    throw new ClientError('usage', `Cannot use the CA "${caFile}": zonewright did not create it`, {
      expectation: 'no "zoneProxy.caKeyFile" if another CA issues the certificate of the zone proxy',
    });
  if (current === undefined || needsRenewal(current, now))
    writeAtomically(caFile, signCaCertificate(keyPem, now), 0o644);
  return { keyPem, certificatePem: readFileSync(caFile, 'utf8') };
}

/** Returns undefined if the file is missing or damaged. A certificate can always be signed again. */
function readCertificate(path: string): X509Certificate | undefined {
  if (!existsSync(path)) return undefined;
  const pem = readFileSync(path);
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

function needsRenewal({ validFrom, validTo }: X509Certificate, now: number): boolean {
  const [from, to] = [Date.parse(validFrom), Date.parse(validTo)];
  return now < from || now > (from + to) / 2;
}

const generateKey = (): string =>
  generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  }).privateKey;

function signCaCertificate(keyPem: string, now: number): string {
  const certificate = unsignedCertificate(keyPem, CA_DAYS, now);
  certificate.setSubject(CA_NAME);
  certificate.setExtensions([
    { name: 'basicConstraints', critical: true, cA: true, pathLenConstraint: 0 },
    { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true },
    { name: 'subjectKeyIdentifier' },
  ]);
  return signedPem(certificate, keyPem);
}

function signServerCertificate(host: string, keyPem: string, ca: ProxyCa, now: number): string {
  const certificate = unsignedCertificate(keyPem, CERTIFICATE_DAYS, now);
  const caKeyId = forge.pki.certificateFromPem(ca.certificatePem).generateSubjectKeyIdentifier();
  const altName = isIP(host)
    ? { type: ALT_NAME_TYPES.ip, ip: host }
    : { type: ALT_NAME_TYPES.dns, value: host };
  certificate.setSubject([{ name: 'commonName', value: 'zonewright zone proxy' }]);
  certificate.setExtensions([
    { name: 'basicConstraints', critical: true, cA: false },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true },
    { name: 'extKeyUsage', serverAuth: true },
    { name: 'subjectAltName', altNames: [altName] },
    { name: 'authorityKeyIdentifier', keyIdentifier: caKeyId.getBytes() },
  ]);
  return signedPem(certificate, ca.keyPem);
}

function unsignedCertificate(keyPem: string, days: number, now: number): forge.pki.Certificate {
  const certificate = forge.pki.createCertificate();
  const publicKeyPem = createPublicKey(keyPem).export({ type: 'spki', format: 'pem' }).toString();
  certificate.publicKey = forge.pki.publicKeyFromPem(publicKeyPem);
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}`;
  // Backdated for machines whose clock is behind.
  certificate.validity.notBefore = new Date(now - HOUR);
  certificate.validity.notAfter = new Date(now + days * DAY);
  certificate.setIssuer(CA_NAME);
  return certificate;
}

/** Types `getTBSCertificate`, which node-forge exports but its type definitions omit. */
const pki = forge.pki as unknown as {
  getTBSCertificate(certificate: forge.pki.Certificate): forge.asn1.Asn1;
};

/** Signs with Node's crypto, so that JavaScript never parses the private key. */
function signedPem(certificate: forge.pki.Certificate, signingKeyPem: string): string {
  certificate.signatureOid = forge.pki.oids['sha256WithRSAEncryption'] ?? '';
  certificate.siginfo.algorithmOid = certificate.signatureOid;
  certificate.tbsCertificate = pki.getTBSCertificate(certificate);
  const der = Buffer.from(forge.asn1.toDer(certificate.tbsCertificate).getBytes(), 'latin1');
  certificate.signature = sign('sha256', der, signingKeyPem).toString('latin1');
  return forge.pki.certificateToPem(certificate).replaceAll('\r\n', '\n');
}

function writeAtomically(path: string, text: string, mode: number): void {
  const temporary = `${path}.${randomBytes(6).toString('hex')}`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(temporary, text, { mode, flag: 'wx', flush: true });
    renameSync(temporary, path);
  } catch (cause) {
    throw new ClientError('usage', `Cannot write "${path}" for the zone proxy`, { cause });
  }
}
