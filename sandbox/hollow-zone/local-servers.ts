/** Runs real servers as child processes on loopback, with mutual TLS. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import type { CertificateAccess } from '../../activities/cloud/kubernetes/client.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest, generateKey } from '../../agents/host/key-pairs.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName, type ToolName } from '../../toolchain/index.ts';
import { retry } from '../../connections/retry.ts';

export type TlsFiles = Pick<CertificateAccess, 'caFile' | 'certFile' | 'keyFile'>;
/** Writes `<name>.crt` and `<name>.key`. The common name defaults to `name`. */
export type IssueCertificate = (
  name: string,
  subject?: { readonly commonName: string; readonly organization?: string },
) => TlsFiles;

export const ADMINISTRATOR = { commonName: 'operator', organization: 'system:masters' } as const;
const LIFETIME_DAYS = 365;
const START_TIMEOUT_MS = 180_000;

/** Creates a CA in `folder`. Its certificates belong to one user, so they share one key, which saves generating more. */
export async function createLocalCa(folder: string): Promise<IssueCertificate> {
  const [authority, key] = await Promise.all([
    createSelfSignedCa({ commonName: 'local-ca' }, LIFETIME_DAYS),
    generateKey(),
  ]);
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const caFile = write('ca.crt', authority.certificatePem);
  const csrPem = createSigningRequest(key, 'local');
  return (name, subject = { commonName: name }) => {
    const names = { dnsNames: ['localhost'], ipAddresses: ['127.0.0.1'] };
    const profile = {
      id: name,
      ...subject,
      ...names,
      usages: ['server', 'client'],
      lifetimeDays: LIFETIME_DAYS,
    } as const;
    const certificate = signCsr({
      csrPem,
      profile,
      authority,
      notBefore: new Date(Date.now() - 60_000),
      serial: newSerial(),
    });
    return { caFile, certFile: write(`${name}.crt`, certificate), keyFile: write(`${name}.key`, key) };
  };
}

const isRunning = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null;
const asFlags = (options: Readonly<Record<string, string>>): string[] =>
  Object.entries(options).map(([name, value]) => `--${name}=${value}`);

export class LocalServers {
  /** A temporary folder, whose path is short enough for Unix sockets. */
  readonly folder: string;
  readonly issue: IssueCertificate;
  readonly #server: TlsFiles;
  readonly #administrator: TlsFiles;
  readonly #children: { readonly tool: ToolName; readonly child: ChildProcess }[] = [];

  private constructor(folder: string, issue: IssueCertificate) {
    this.folder = folder;
    this.issue = issue;
    this.#server = issue('server');
    this.#administrator = issue('client', ADMINISTRATOR);
  }

  static async create(): Promise<LocalServers> {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-servers-'));
    return new LocalServers(folder, await createLocalCa(folder));
  }

  /** Starts a program. Its output is shown if `HOLLOW_LOG` is set. */
  async run(tool: ToolName, args: readonly string[]): Promise<void> {
    const stdio = process.env['HOLLOW_LOG'] ? 'inherit' : 'ignore';
    this.#children.push({ tool, child: spawn(await obtainToolByName(tool), args, { stdio }) });
  }

  /** Retries a request until it succeeds. @throws {Error} if a server exits, or after a long time */
  async whenReady<T>(request: () => Promise<T>): Promise<T> {
    const onRetry = (cause: unknown): void => {
      const dead = this.#children.find(({ child }) => !isRunning(child));
      if (dead !== undefined) throw new Error(`Cannot start ${dead.tool}: it exited`, { cause });
    };
    return retry(request, { giveUpMs: START_TIMEOUT_MS, pauseMs: 100, onRetry });
  }

  async startEtcd(name: string): Promise<EtcdAccess> {
    const client = `https://127.0.0.1:${await findFreeLocalPort()}`;
    const peer = `http://127.0.0.1:${await findFreeLocalPort()}`;
    const flags = asFlags({
      name: 'director-0',
      'data-dir': join(this.folder, name),
      'listen-client-urls': client,
      'advertise-client-urls': client,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': `director-0=${peer}`,
      'cert-file': this.#server.certFile,
      'key-file': this.#server.keyFile,
      'trusted-ca-file': this.#server.caFile,
      'client-cert-auth': 'true',
      'log-level': 'error',
    });
    await this.run('etcd', flags);
    return { endpoints: [client], ...this.#administrator };
  }

  async startApiServer(etcd: EtcdAccess): Promise<CertificateAccess> {
    const port = await findFreeLocalPort();
    const { caFile, certFile, keyFile } = this.#server;
    const flags = asFlags({
      'bind-address': '127.0.0.1',
      // Without these two, it does not start on a computer that is offline.
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': String(port),
      'etcd-servers': etcd.endpoints.join(),
      'etcd-cafile': etcd.caFile,
      'etcd-certfile': etcd.certFile,
      'etcd-keyfile': etcd.keyFile,
      'client-ca-file': caFile,
      'tls-cert-file': certFile,
      'tls-private-key-file': keyFile,
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': keyFile,
      'service-account-signing-key-file': keyFile,
      'service-cluster-ip-range': '10.96.0.0/16',
      'authorization-mode': 'RBAC',
      'disable-admission-plugins': 'ServiceAccount',
    });
    await this.run('kube-apiserver', flags);
    return { server: `https://127.0.0.1:${port}`, ...this.#administrator };
  }

  /** Stops all programs, and deletes their data. */
  async stop(): Promise<void> {
    for (const { tool, child } of this.#children.toReversed()) {
      // HAProxy's master has to stop its workers.
      if (isRunning(child) && child.kill(tool === 'haproxy' ? 'SIGTERM' : 'SIGKILL'))
        await once(child, 'exit');
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}
