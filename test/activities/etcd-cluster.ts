/** Real etcd members on loopback that tests start and kill individually. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { writeCertificates } from './control-plane.ts';

export interface MemberSlot {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
}

export interface EtcdCluster {
  /** Has the endpoints of all slots, including those without a running member. */
  readonly access: EtcdAccess;
  readonly places: readonly MemberSlot[];
  /** Starts the member of a slot. `beside` lists the other members, which exist unless `state` is `new`. */
  start(place: MemberSlot, beside?: readonly MemberSlot[], state?: 'new' | 'existing'): Promise<void>;
  /** Kills a member with SIGKILL, like a power failure. */
  kill(place: MemberSlot): Promise<void>;
  stop(): Promise<void>;
}

/** @param variables additional environment variables of the members */
export async function openEtcdCluster(size: number, variables: NodeJS.ProcessEnv = {}): Promise<EtcdCluster> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-etcd-'));
  const files = await writeCertificates(folder);
  const places: MemberSlot[] = [];
  for (let slot = 0; slot < size; slot++) {
    places.push({
      name: `director-${slot}`,
      clientUrl: `https://127.0.0.1:${await findFreeLocalPort()}`,
      peerUrl: `http://127.0.0.1:${await findFreeLocalPort()}`,
    });
  }
  const etcd = await obtainToolByName('etcd');
  const running = new Map<string, ChildProcess>();
  const kill = async ({ name }: MemberSlot) => {
    const child = running.get(name);
    running.delete(name);
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    child.kill('SIGKILL');
    await once(child, 'exit');
  };
  return {
    places,
    access: {
      endpoints: places.map(({ clientUrl }) => clientUrl),
      caFile: files.ca,
      certFile: files.clientCert,
      keyFile: files.clientKey,
    },
    start: async (place, beside = [], state = beside.length === 0 ? 'new' : 'existing') => {
      const options = {
        name: place.name,
        'data-dir': join(folder, place.name),
        'listen-client-urls': place.clientUrl,
        'advertise-client-urls': place.clientUrl,
        'listen-peer-urls': place.peerUrl,
        'initial-advertise-peer-urls': place.peerUrl,
        'initial-cluster': [...beside, place].map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(','),
        'initial-cluster-state': state,
        'cert-file': files.serverCert,
        'key-file': files.serverKey,
        'trusted-ca-file': files.ca,
        'client-cert-auth': 'true',
        'log-level': 'error',
        'heartbeat-interval': '50',
        'election-timeout': '500',
      };
      const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
      running.set(place.name, spawn(etcd, args, { stdio: 'ignore', env: { ...process.env, ...variables } }));
    },
    kill,
    stop: async () => {
      for (const place of places) await kill(place);
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
