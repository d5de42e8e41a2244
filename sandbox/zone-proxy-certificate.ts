/** Creates the zone proxy's self-signed certificate, which only this sandbox's machines trust. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '../connections/x509.ts';
import { MINUTE } from '../domain/durations.ts';

const YEARS = 10;

export const zoneProxyFiles = (home: string) => ({
  certFile: join(home, 'zone-proxy.crt'),
  keyFile: join(home, 'zone-proxy.key'),
});

/** @param address the IP address at which machines reach the zone proxy */
export function createZoneProxyCertificate(home: string, address: string): void {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const contents = {
    subject: x509.printableName('zone proxy of the sandbox'),
    notBefore: Date.now() - MINUTE,
    notAfter: new Date().setFullYear(new Date().getFullYear() + YEARS),
    extensions: [
      x509.basicConstraints('leaf', { critical: false }),
      x509.keyUsage('digitalSignature', 'keyEncipherment'),
      x509.extendedKeyUsage('server'),
      x509.subjectAltName(x509.ipAddress(address)),
    ],
  };
  const { certFile, keyFile } = zoneProxyFiles(home);
  writeFileSync(certFile, x509.signCertificate(contents, privateKey));
  writeFileSync(keyFile, x509.privateKeyPem(privateKey), { mode: 0o600 });
}
