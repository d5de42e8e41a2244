/** A real single-member etcd on loopback, with mutual TLS. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { connectEtcd, type EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import type { ScratchEtcdSettings } from '../../activities/etcd/scratch.ts';
import { obtainToolByName, type ToolName } from '../../toolchain/index.ts';
import { writeCertificates } from './control-plane.ts';

export interface TestEtcd {
  readonly access: EtcdAccess;
  readonly client: Etcd3;
  /** A temporary folder that `stop` deletes. */
  readonly folder: string;
  readonly scratch: ScratchEtcdSettings;
  stop(): Promise<void>;
}

/** @param flags additional etcd flags */
export const startEtcd = (...flags: readonly string[]): Promise<TestEtcd> =>
  startEtcdRelease('etcd', ...flags);

/** Like `startEtcd`, with any release in the toolchain. The temporary etcd is always the current one. */
export async function startEtcdRelease(tool: ToolName, ...flags: readonly string[]): Promise<TestEtcd> {
  const folder = mkdtempSync(join(tmpdir(), 'zw-etcd-'));
  const files = await writeCertificates(folder);
  const url = `https://127.0.0.1:${await findFreeLocalPort()}`;
  const peer = `http://127.0.0.1:${await findFreeLocalPort()}`;
  const child = spawn(
    await obtainToolByName(tool),
    [
      '--name=director-0',
      `--data-dir=${join(folder, 'data')}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=director-0=${peer}`,
      `--cert-file=${files.serverCert}`,
      `--key-file=${files.serverKey}`,
      `--trusted-ca-file=${files.ca}`,
      '--client-cert-auth=true',
      '--unsafe-no-fsync=true',
      '--log-level=error',
      ...flags,
    ],
    { stdio: 'ignore' },
  );
  const access = {
    endpoints: [url],
    caFile: files.ca,
    certFile: files.clientCert,
    keyFile: files.clientKey,
  };
  const client = await connectWhenReady(access, child);
  return {
    access,
    client,
    folder,
    scratch: {
      folder: join(folder, 's'),
      etcd: await obtainToolByName('etcd'),
      etcdutl: await obtainToolByName('etcdutl'),
    },
    stop: async () => {
      client.close();
      if (child.exitCode === null && child.signalCode === null) {
        child.kill('SIGKILL');
        await once(child, 'exit');
      }
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

async function connectWhenReady(access: EtcdAccess, child: ChildProcess): Promise<Etcd3> {
  for (let tried = 1; ; tried++) {
    const client = connectEtcd(access, access.endpoints);
    try {
      await client.get('/').exec();
      return client;
    } catch (error) {
      client.close();
      if (tried === 100 || child.exitCode !== null) throw error;
      await sleep(100);
    }
  }
}
