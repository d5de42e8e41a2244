/** A real API server on a test's etcd, which encrypts Secrets like a zone's. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sendApiServerGetRequest, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/kubernetes.ts';
import type { TestEtcd } from './etcd-fixture.ts';
import { deadlineMs } from '../waiting.ts';

export interface TestApiServer {
  readonly access: KubernetesAccess;
  /** The kube-apiserver binary. */
  readonly path: string;
  stop(): Promise<void>;
}

export async function startApiServer(
  etcd: TestEtcd,
  encryptionConfiguration: string,
  {
    kubernetes = SANDBOX_KUBERNETES,
    flags: more = [],
  }: { kubernetes?: string; flags?: readonly string[] } = {},
): Promise<TestApiServer> {
  const { endpoints, caFile, certFile, keyFile } = etcd.access;
  const file = (name: string): string => join(etcd.folder, name);
  writeFileSync(file('encryption.json'), encryptionConfiguration, { mode: 0o600 });
  const path = await obtainToolByName('kube-apiserver', { kubernetes });
  const port = await findFreeLocalPort();
  const flags = [
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    `--secure-port=${port}`,
    `--etcd-servers=${endpoints.join(',')}`,
    `--etcd-cafile=${caFile}`,
    `--etcd-certfile=${certFile}`,
    `--etcd-keyfile=${keyFile}`,
    `--client-ca-file=${caFile}`,
    `--tls-cert-file=${file('server.crt')}`,
    `--tls-private-key-file=${file('server.key')}`,
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${file('server.key')}`,
    `--service-account-signing-key-file=${file('server.key')}`,
    '--service-cluster-ip-range=10.96.0.0/16',
    `--encryption-provider-config=${file('encryption.json')}`,
  ];
  const child = spawn(path, [...flags, ...more], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
  };
  const access = { server: `https://127.0.0.1:${port}`, caFile, certFile, keyFile };
  const signal = AbortSignal.timeout(deadlineMs(120));
  while (child.exitCode === null && !signal.aborted) {
    const response = await sendApiServerGetRequest(access, '/readyz', signal).catch(() => undefined);
    if (response?.status === 200) return { access, path, stop };
    await sleep(200);
  }
  await stop();
  throw new Error('The API server did not start');
}
