/** Creates the zone proxy's self-signed certificate, which only this sandbox's machines trust. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import forge from 'node-forge';

const YEARS = 10;

export const zoneProxyFiles = (home: string) => ({
  certFile: join(home, 'zone-proxy.crt'),
  keyFile: join(home, 'zone-proxy.key'),
});

/** @param address the IP address at which machines reach the zone proxy */
export function createZoneProxyCertificate(home: string, address: string): void {
  const keys = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const certificate = forge.pki.createCertificate();
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}`;
  certificate.publicKey = forge.pki.publicKeyFromPem(keys.publicKey);
  certificate.validity.notBefore = new Date(Date.now() - 60_000);
  certificate.validity.notAfter.setFullYear(new Date().getFullYear() + YEARS);
  const name = [{ name: 'commonName', value: 'zone proxy of the sandbox' }];
  certificate.setSubject(name);
  certificate.setIssuer(name);
  certificate.setExtensions([
    { name: 'basicConstraints', cA: false },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true },
    { name: 'extKeyUsage', serverAuth: true },
    { name: 'subjectAltName', altNames: [{ type: 7, ip: address }] },
  ]);
  certificate.sign(forge.pki.privateKeyFromPem(keys.privateKey), forge.md.sha256.create());
  const { certFile, keyFile } = zoneProxyFiles(home);
  writeFileSync(certFile, forge.pki.certificateToPem(certificate).replaceAll('\r\n', '\n'));
  writeFileSync(keyFile, keys.privateKey, { mode: 0o600 });
}
