import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../clients/access/free-port.ts';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import type { ZoneConnectionSettings } from '../../activities/zone-access.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { obtainToolByName } from '../../toolchain/index.ts';

export interface ControlPlane {
  readonly access: Omit<ZoneConnectionSettings, 'backups'>;
  /** The same API server, as the user "unprivileged", who is in no group and has no permissions or priority. */
  readonly asUnprivileged: KubernetesAccess;
  stop(): Promise<void>;
}

/** Starts a real etcd and API server on loopback, with mutual TLS. */
export async function startControlPlane(): Promise<ControlPlane> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-control-plane-'));
  const files = await writeCertificates(folder);
  const [client, peer, api] = [
    await findFreeLocalPort(),
    await findFreeLocalPort(),
    await findFreeLocalPort(),
  ];
  const etcdUrl = `https://127.0.0.1:${client}`;
  const children: ChildProcess[] = [];
  const start = async (tool: 'etcd' | 'kube-apiserver', options: Record<string, string>) => {
    const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    children.push(spawn(await obtainToolByName(tool), args, { stdio: 'ignore' }));
  };
  await start('etcd', {
    name: 'director-0',
    'data-dir': join(folder, 'etcd'),
    'listen-client-urls': etcdUrl,
    'advertise-client-urls': etcdUrl,
    'listen-peer-urls': `http://127.0.0.1:${peer}`,
    'initial-advertise-peer-urls': `http://127.0.0.1:${peer}`,
    'initial-cluster': `director-0=http://127.0.0.1:${peer}`,
    'cert-file': files.serverCert,
    'key-file': files.serverKey,
    'trusted-ca-file': files.ca,
    'client-cert-auth': 'true',
    'log-level': 'error',
  });
  await start('kube-apiserver', {
    'bind-address': '127.0.0.1',
    'secure-port': String(api),
    'etcd-servers': etcdUrl,
    'etcd-cafile': files.ca,
    'etcd-certfile': files.clientCert,
    'etcd-keyfile': files.clientKey,
    'client-ca-file': files.ca,
    'tls-cert-file': files.serverCert,
    'tls-private-key-file': files.serverKey,
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': files.serverKey,
    'service-account-signing-key-file': files.serverKey,
    'service-cluster-ip-range': '10.96.0.0/16',
    'authorization-mode': 'RBAC',
    'disable-admission-plugins': 'ServiceAccount',
  });
  const credentials = { caFile: files.ca, certFile: files.clientCert, keyFile: files.clientKey };
  return {
    access: {
      kubernetes: { server: `https://127.0.0.1:${api}`, ...credentials },
      etcd: { endpoints: [etcdUrl], ...credentials },
      // Kubernetes and discovery use different keys, so they can share one member.
      discovery: { endpoints: [etcdUrl], ...credentials },
    },
    asUnprivileged: {
      server: `https://127.0.0.1:${api}`,
      caFile: files.ca,
      certFile: files.unprivilegedCert,
      keyFile: files.unprivilegedKey,
    },
    stop: async () => {
      // Stop the API server first: it would wait a minute for a missing etcd.
      for (const child of children.toReversed()) {
        if (child.exitCode === null && child.signalCode === null) {
          child.kill('SIGKILL');
          await once(child, 'exit');
        }
      }
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Creates a CA with server and client certificates, and returns the paths of their files. */
export async function writeCertificates(folder: string) {
  const authority = await createSelfSignedCa({ commonName: 'test-ca' }, 1);
  const write = (name: string, text: string) => {
    const file = join(folder, name);
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  };
  const server = issue(authority, { commonName: 'server', usages: ['server', 'client'] });
  const client = issue(authority, {
    commonName: 'operator',
    organization: 'system:masters',
    usages: ['client'],
  });
  const unprivileged = issue(authority, { commonName: 'unprivileged', usages: ['client'] });
  return {
    ca: write('ca.crt', authority.certificatePem),
    serverCert: write('server.crt', server.certificatePem),
    serverKey: write('server.key', server.keyPem),
    clientCert: write('client.crt', client.certificatePem),
    clientKey: write('client.key', client.keyPem),
    unprivilegedCert: write('unprivileged.crt', unprivileged.certificatePem),
    unprivilegedKey: write('unprivileged.key', unprivileged.keyPem),
  };
}

function issue(
  authority: KeyPair,
  subject: { commonName: string; organization?: string; usages: readonly ('client' | 'server')[] },
): KeyPair {
  const { privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const profile = {
    id: subject.commonName,
    ...subject,
    dnsNames: ['localhost'],
    ipAddresses: ['127.0.0.1'],
    lifetimeDays: 1,
  };
  const csrPem = createSigningRequest(privateKey, subject.commonName);
  const notBefore = new Date(Date.now() - 60_000);
  return {
    certificatePem: signCsr({ csrPem, profile, authority, notBefore, serial: newSerial() }),
    keyPem: privateKey,
  };
}
