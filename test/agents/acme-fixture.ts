/** Runs an ACME certificate authority (Pebble) and the DNS server that it resolves names with. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { MachineFiles } from '../../agents/host/files.ts';
import { ensureKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { DOMAIN } from './machine-fixture.ts';
import { until } from '../waiting.ts';

/** Creates a server key and certificate with the same signing code as machine certificates. */
export async function createServerKeyPair(
  files: MachineFiles,
  authority: KeyPair,
  dnsNames: readonly string[],
  ipAddresses: readonly string[] = ['127.0.0.1'],
): Promise<{ key: string; cert: string; path: string }> {
  const path = `/pki/${dnsNames[0]}`;
  const key = await ensureKey(files, path, 'root');
  const profile = {
    id: 'server',
    commonName: dnsNames[0] ?? '',
    usages: ['server'] as const,
    lifetimeDays: 1,
    dnsNames,
    ipAddresses,
  } satisfies Partial<CertificateProfile>;
  const signing = { profile, authority, notBefore: new Date(Date.now() - 60_000), serial: newSerial() };
  const cert = signCsr({ ...signing, csrPem: createSigningRequest(key, 'server') });
  files.write({ path: `${path}.crt`, text: cert });
  return { key, cert, path: files.at(path) };
}

export interface AcmeOptions {
  readonly files: MachineFiles;
  /** The port on which Pebble validates HTTP-01 challenges. */
  readonly httpPort: number;
  /** Lifetime of the issued certificates. */
  readonly seconds: number;
  /** Returns the CoreDNS server blocks for the given DNS port. */
  readonly names: (port: number) => string;
}

export class TestAcme {
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-acme-'));
  readonly #children: ChildProcess[] = [];
  directory = '';
  /** The CA certificate that verifies Pebble's own HTTPS endpoint. */
  authority = '';
  /** The root certificate that verifies the certificates Pebble issues. */
  root = '';

  static async start({ files, httpPort, seconds, names }: AcmeOptions): Promise<TestAcme> {
    const acme = new TestAcme();
    const own = await createSelfSignedCa(
      { ...authorityProfile('services', DOMAIN), commonName: 'pebble-ca' },
      10,
    );
    const { path } = await createServerKeyPair(files, own, ['localhost']);
    const port = await findFreeLocalPort();
    const management = await findFreeLocalPort();
    const dns = await findFreeLocalPort();
    const pebble = {
      listenAddress: `127.0.0.1:${port}`,
      managementListenAddress: `127.0.0.1:${management}`,
      certificate: `${path}.crt`,
      privateKey: `${path}.key`,
      httpPort,
      tlsPort: 1,
      certificateValidityPeriod: seconds,
    };
    writeFileSync(join(acme.folder, 'pebble.json'), JSON.stringify({ pebble }));
    writeFileSync(join(acme.folder, 'corefile'), names(dns));
    await acme.#run(await obtainToolByName('coredns'), ['-conf', join(acme.folder, 'corefile')]);
    const config = ['-config', join(acme.folder, 'pebble.json'), '-dnsserver', `127.0.0.1:${dns}`];
    await acme.#run(await obtainToolByName('pebble'), config);
    acme.directory = `https://localhost:${port}/dir`;
    acme.authority = own.certificatePem;
    acme.root = await until(
      'Pebble is ready',
      10,
      () => fetchHttps(`https://localhost:${management}/roots/0`, own.certificatePem).catch(() => undefined),
      20,
    );
    return acme;
  }

  stop(): void {
    for (const child of this.#children) child.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #run(program: string, args: readonly string[]): Promise<void> {
    const env = { ...process.env, PEBBLE_VA_NOSLEEP: '1' };
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    this.#children.push(child);
    await once(child.stdout, 'data');
    child.stdout.resume();
  }
}

/** Fetches a page over HTTPS. */
export const fetchHttps = (url: string, ca: string): Promise<string> =>
  new Promise((resolve, reject) => {
    const outgoing = request(url, { ca, agent: false }, (response) => {
      let text = '';
      response.on('data', (part: Buffer) => (text += part.toString()));
      response.on('end', () => resolve(text));
    });
    outgoing.on('error', reject);
    outgoing.end();
  });
