/** The zone proxy's own certificate authority (`zoneProxy.caKeyFile`): creates it, and issues and renews the proxy's certificate. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { dirname } from 'node:path';
import { DAY, HOUR } from '../domain/durations.ts';
import { ClientError } from './errors.ts';
import * as x509 from './x509.ts';
import { splitHostPort } from '../domain/network/host-port.ts';
import { writeAtomically } from './atomic-write.ts';

const CA_DAYS = 7_300;
const CERTIFICATE_DAYS = 90;
const CA_NAME = 'zonewright zone proxy CA';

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
  const { host } = splitHostPort(files.address);
  if (!existsSync(files.keyFile)) savePem(files.keyFile, generateKey(), 0o600);
  const keyPem = readFileSync(files.keyFile, 'utf8');
  const current = readCertificate(files.certFile);
  const isUsable =
    current !== undefined &&
    !needsRenewal(current, now) &&
    (isIP(host) ? current.checkIP(host) : current.checkHost(host)) !== undefined &&
    current.checkPrivateKey(createPrivateKey(keyPem)) &&
    current.verify(createPublicKey(ca.keyPem));
  if (!isUsable) savePem(files.certFile, signServerCertificate(host, keyPem, ca, now), 0o644);
}

function ensureCa({ caFile, caKeyFile }: ProxyCertificateFiles, now: number): ProxyCa {
  const expectation = 'the original key from a backup, because existing zones trust only that CA';
  if (!existsSync(caKeyFile)) {
    if (existsSync(caFile))
      throw new ClientError('usage', `Cannot use the CA "${caFile}": its key "${caKeyFile}" is missing`, {
        expectation,
      });
    savePem(caKeyFile, generateKey(), 0o600);
  }
  const keyPem = readFileSync(caKeyFile, 'utf8');
  const current = readCertificate(caFile);
  if (current?.checkPrivateKey(createPrivateKey(keyPem)) === false)
    throw new ClientError('usage', `Cannot use the CA "${caFile}": "${caKeyFile}" is not its key`, {
      expectation,
    });
  if (current !== undefined && current.subject !== `CN=${CA_NAME}`)
    throw new ClientError('usage', `Cannot use the CA "${caFile}": zonewright did not create it`, {
      expectation: 'no "zoneProxy.caKeyFile" if another CA issues the certificate of the zone proxy',
    });
  if (current === undefined || needsRenewal(current, now))
    savePem(caFile, signCaCertificate(keyPem, now), 0o644);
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
  const from = Date.parse(validFrom);
  const to = Date.parse(validTo);
  return now < from || now > (from + to) / 2;
}

const generateKey = (): string =>
  x509.privateKeyPem(generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey);

/** Backdated for machines whose clock is behind. */
const validity = (days: number, now: number): Pick<x509.CertificateContents, 'notBefore' | 'notAfter'> => ({
  notBefore: now - HOUR,
  notAfter: now + days * DAY,
});

function signCaCertificate(keyPem: string, now: number): string {
  const key = createPrivateKey(keyPem);
  const extensions = x509.caExtensions(key, 'sha1');
  return x509.signCertificate(
    { subject: x509.printableName(CA_NAME), ...validity(CA_DAYS, now), extensions },
    key,
  );
}

function signServerCertificate(host: string, keyPem: string, ca: ProxyCa, now: number): string {
  const issuer = new X509Certificate(ca.certificatePem);
  const contents = {
    subject: x509.printableName('zonewright zone proxy'),
    issuer,
    key: createPublicKey(keyPem),
    ...validity(CERTIFICATE_DAYS, now),
    extensions: [
      x509.basicConstraints('leaf'),
      x509.keyUsage('digitalSignature', 'keyEncipherment'),
      x509.extendedKeyUsage('server'),
      x509.subjectAltName(x509.dnsNameOrAddress(host)),
      x509.authorityKeyId(issuer),
    ],
  };
  return x509.signCertificate(contents, createPrivateKey(ca.keyPem));
}

function savePem(path: string, text: string, mode: number): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeAtomically(path, text, { mode });
  } catch (cause) {
    throw new ClientError('usage', `Cannot write "${path}" for the zone proxy`, { cause });
  }
}
