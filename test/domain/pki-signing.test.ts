import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import forge from 'node-forge';
import { createSelfSignedCa, newSerial, deriveSerial } from '../../activities/pki/authority.ts';
import { validateKeyPair, parseCertificate, type KeyPair } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { MachineFacts } from '../../domain/pki/facts.ts';
import { certificateProfiles, type CertificateProfile } from '../../domain/machines/certificates.ts';

const facts: MachineFacts = {
  domain: 'zone03.prod.example.com',
  role: 'director',
  slot: 0,
  instanceId: 'i-0123456789abcdef0',
  privateIp: '172.16.0.70',
  serviceCidr: '10.96.0.0/16',
};
const folder = mkdtempSync(join(tmpdir(), 'zonewright-pki-'));
const put = (name: string, text: string): string => {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
};
const openssl = (...args: string[]): string =>
  execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' });
const profile = (id: string, role: MachineFacts['role'] = 'director'): CertificateProfile => {
  const found = certificateProfiles({ ...facts, role }).find((each) => each.id === id);
  assert.ok(found);
  return found;
};

let authority: KeyPair;
let machineKey: string;
let machinePublicKey: string;
let csrPem: string;

/** A CSR that asks for a subject and a SAN that it must not get. */
function request(bits: number, commonName: string): { key: string; publicKey: string; csr: string } {
  const keys = generateKeyPairSync('rsa', {
    modulusLength: bits,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const csr = forge.pki.createCertificationRequest();
  csr.publicKey = forge.pki.publicKeyFromPem(keys.publicKey);
  csr.setSubject([{ name: 'commonName', value: commonName }]);
  csr.setAttributes([
    {
      name: 'extensionRequest',
      extensions: [{ name: 'subjectAltName', altNames: [{ type: 2, value: 'evil.example' }] }],
    },
  ]);
  csr.sign(forge.pki.privateKeyFromPem(keys.privateKey), forge.md.sha256.create());
  return { key: keys.privateKey, publicKey: keys.publicKey, csr: forge.pki.certificationRequestToPem(csr) };
}

before(async () => {
  authority = await createSelfSignedCa({ commonName: 'kubernetes-ca', organization: facts.domain }, 3650);
  const generated = request(2048, 'system:masters');
  [machineKey, machinePublicKey, csrPem] = [generated.key, generated.publicKey, generated.csr];
});
after(() => rmSync(folder, { recursive: true }));

const signed = (id: string, notBefore = new Date()): string =>
  signCsr({ csrPem, profile: profile(id), authority, notBefore, serial: newSerial() });

test('createSelfSignedCa() creates a certificate that openssl accepts as a CA', () => {
  const path = put('ca.crt', authority.certificatePem);
  const text = openssl('x509', '-in', path, '-noout', '-text');
  assert.match(text, /Subject: O ?= ?zone03\.prod\.example\.com, CN ?= ?kubernetes-ca/);
  assert.match(text, /CA:TRUE, pathlen:0/);
  assert.match(text, /Certificate Sign, CRL Sign/);
  assert.match(openssl('verify', '-CAfile', path, path), /: OK/);
});

test('a file can be read while the nine CAs of a new zone are created', async () => {
  let created = 0;
  const creations = Array.from({ length: 9 }, () =>
    createSelfSignedCa({ commonName: 'ca' }, 1).then(() => created++),
  );
  await setImmediate();
  await stat(tmpdir());
  // If the keys occupied all four of Node's threads, the read would start only after the sixth key.
  const createdBeforeRead = created;
  await Promise.all(creations);
  assert.ok(createdBeforeRead < 4, `${createdBeforeRead} CAs were created before the read`);
});

test('signCsr() takes only the public key from a CSR; the subject and SANs come from the profile', () => {
  const pem = signed('apiserver');
  const text = openssl('x509', '-in', put('apiserver.crt', pem), '-noout', '-text');
  assert.match(text, /Subject: CN ?= ?kube-apiserver\n/);
  assert.match(text, /DNS:kubernetes\.default\.svc\.cluster\.local/);
  assert.match(text, /IP Address:172\.16\.0\.70, IP Address:10\.96\.0\.1, IP Address:127\.0\.0\.1/);
  assert.match(text, /TLS Web Server Authentication\n/);
  assert.doesNotMatch(text, /evil|masters|TLS Web Client/);
  const certificate = new X509Certificate(pem);
  const ca = new X509Certificate(authority.certificatePem);
  assert.ok(certificate.publicKey.equals(createPublicKey(machinePublicKey)));
  assert.ok(certificate.checkIssued(ca) && certificate.verify(ca.publicKey));
});

test("a client certificate's only key usage is digital signature", () => {
  const usage = (id: string) =>
    /Key Usage: critical\n\s+(.*)\n/.exec(
      openssl('x509', '-in', put('usage.crt', signed(id)), '-noout', '-text'),
    )?.[1];
  assert.equal(usage('controller-manager'), 'Digital Signature');
  assert.equal(usage('apiserver'), 'Digital Signature, Key Encipherment');
});

test('openssl verifies server and client certificates for their purpose, and only for it', () => {
  const ca = put('ca.crt', authority.certificatePem);
  const server = put('server.crt', signed('apiserver'));
  const client = put('client.crt', signed('controller-manager'));
  const verify = (purpose: string, path: string, ...more: string[]): string =>
    openssl('verify', '-x509_strict', '-CAfile', ca, '-purpose', purpose, ...more, path);
  assert.match(verify('sslserver', server, '-verify_hostname', 'director.zone.local'), /: OK/);
  assert.match(verify('sslserver', server, '-verify_ip', '172.16.0.70'), /: OK/);
  assert.match(verify('sslclient', client), /: OK/);
  assert.throws(() => verify('sslclient', server));
  assert.throws(() => verify('sslserver', client));
  assert.throws(() => verify('sslserver', server, '-verify_ip', '172.16.0.71'));
});

test('signCsr() gives the same bytes for the same request, serial and time', () => {
  const parts = { csrPem, profile: profile('scheduler'), authority, notBefore: new Date(1_700_000_000_999) };
  const serial = deriveSerial('i-0123456789abcdef0', 'scheduler', csrPem);
  assert.equal(signCsr({ ...parts, serial }), signCsr({ ...parts, serial }));
  assert.equal(parseCertificate(signCsr({ ...parts, serial })).serial, serial);
  assert.notEqual(serial, deriveSerial('i-0123456789abcdef1', 'scheduler', csrPem));
});

test('signCsr() refuses a CSR signed with another key, a weak key, and malformed input', () => {
  const other = request(2048, 'x');
  const stolen = forge.pki.certificationRequestFromPem(other.csr);
  stolen.publicKey = forge.pki.publicKeyFromPem(machinePublicKey);
  // Forces forge to re-encode the CSR with the substituted key and the old signature.
  stolen.certificationRequestInfo = null;
  const cases = [
    [forge.pki.certificationRequestToPem(stolen), /signed with its own RSA key/],
    [request(1024, 'x').csr, /1024 bits, expected 2048 to 4096/],
    ['-----BEGIN NOTHING-----', /expected a PKCS #10 request/],
  ] as const;
  for (const [csr, message] of cases) {
    assert.throws(
      () =>
        signCsr({
          csrPem: csr,
          profile: profile('scheduler'),
          authority,
          notBefore: new Date(),
          serial: '01',
        }),
      (error) =>
        error instanceof ZonewrightError && error.type === 'MachineFailed' && message.test(error.message),
    );
  }
});

test('serials that X.509 does not allow are refused', () => {
  for (const serial of ['', '00', 'ff', 'xyz', '7'.repeat(41)]) {
    assert.throws(
      () => signCsr({ csrPem, profile: profile('scheduler'), authority, notBefore: new Date(), serial }),
      RangeError,
    );
  }
});

test('validateKeyPair() accepts a complete pair and refuses a partial or mismatched one', () => {
  const pem = signed('scheduler');
  assert.equal(validateKeyPair('x', undefined, undefined), undefined);
  assert.deepEqual(validateKeyPair('x', pem, machineKey), { certificatePem: pem, keyPem: machineKey });
  assert.throws(
    () => validateKeyPair('authority "etcd"', pem, undefined),
    /its certificate exists, its key does not/,
  );
  assert.throws(
    () => validateKeyPair('authority "etcd"', undefined, machineKey),
    /its key exists, its certificate does not/,
  );
  assert.throws(() => validateKeyPair('x', pem, authority.keyPem), /its key does not match its certificate/);
});

test('parseCertificate() returns the fields of a certificate', () => {
  const notBefore = new Date('2030-01-02T03:04:05Z');
  const parsed = parseCertificate(signed('bootstrap-admin', notBefore));
  assert.deepEqual(
    { ...parsed, serial: '', fingerprint: '', publicKeyPem: parsed.publicKeyPem === machinePublicKey },
    {
      commonName: 'zonewright:bootstrap',
      organization: 'system:masters',
      issuerCommonName: 'kubernetes-ca',
      serial: '',
      notBefore,
      notAfter: new Date('2030-01-03T03:04:05Z'),
      subjectAltNames: [],
      isAuthority: false,
      fingerprint: '',
      publicKeyPem: true,
    },
  );
  assert.throws(() => parseCertificate('nothing'), /expected PEM/);
});
