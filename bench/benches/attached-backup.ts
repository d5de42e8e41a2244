/** What backing up an attached cluster costs its control-plane node: time, memory, and the latency of etcd's writes. */
import { execFile } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connectEtcd } from '../../activities/cloud/etcd/client.ts';
import { startEtcd, type TestEtcd } from '../../test/activities/etcd-fixture.ts';
import { openTestStore } from '../../test/machine/stand-ins.ts';
import { installPackage } from '../../test/project/installed-package.ts';
import { attachCommand, ClusterUser } from '../../test/attached/user.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { type Measurement, Measurements } from '../measurement.ts';

const GIGABYTES = 2;
const VALUE_BYTES = 20_000;
const WRITES_PER_SECOND = 100;

export const attachedBackup: Bench = {
  name: 'attached-backup',
  what: "Time and memory of a backup with and without serve, and etcd's write latency during a backup of 2 GB",
  run: measure,
};

async function measure({ repeat, say }: BenchOptions): Promise<readonly Measurement[]> {
  const figures = new Measurements();
  const { etcdctl } = await obtainAllTools(['temporal', 'etcdctl', 'etcdutl']);
  const home = mkdtempSync(join(tmpdir(), 'zonewright-bench-'));
  const user = new ClusterUser([installPackage(home)]);
  const etcd = await startEtcd(
    '--unsafe-no-fsync=false',
    '--quota-backend-bytes=8000000000',
    '--snapshot-count=500',
    '--snapshot-catchup-entries=100',
  );
  const store = await openTestStore();
  try {
    await etcd.client
      .put('/registry/namespaces/kube-system')
      .value(JSON.stringify({ metadata: { uid: randomUUID() } }));
    writeFileSync(join(home, 'key'), randomBytes(32).toString('base64'));
    await user.good(...attachCommand({ etcd: etcd.access }, store), `--key-file=${join(home, 'key')}`);
    await user.useFreePorts();
    await user.good(
      'etcd',
      'backup',
      'prod',
      ...['last', 'hourly', 'daily', 'weekly'].map((rule) => `--keep-${rule}=0`),
    );
    await measureSmallBackups(figures, user, repeat);
    say(`writing ${GIGABYTES} GB`);
    await fill(etcd);
    for (let round = 1; round <= repeat; round++) {
      await measureLatencies(figures, etcd, etcdctl, user);
      say(`${round} of ${repeat}`);
    }
  } finally {
    await Promise.all([user.close(), etcd.stop(), store[Symbol.asyncDispose]()]);
    rmSync(home, { recursive: true });
  }
  return figures.all();
}

const backUp = (user: ClusterUser): Promise<string> => user.good('etcd', 'backup', 'prod', '--strict');

async function measureSmallBackups(figures: Measurements, user: ClusterUser, repeat: number): Promise<void> {
  for (let round = 0; round < repeat; round++) {
    await figures.time('one-shot', () => backUp(user), { baseline: 'under serve' });
    figures.add('peak memory', await peakMebibytes(user, backUp(user)), { unit: 'MiB', target: 600 });
  }
  await user.serve();
  for (let round = 0; round < repeat; round++) {
    await figures.time('under serve', () => backUp(user));
    await sleep(30_000);
    await user.health();
    figures.add('idle serve', mebibytesOf(user), { unit: 'MiB', target: 500 });
  }
  await user.stopServing();
}

/** The proportional set size of all processes with the user's environment. */
function mebibytesOf({ home }: ClusterUser): number {
  const read = (file: string): string => {
    try {
      return readFileSync(file, 'utf8');
    } catch {
      return '';
    }
  };
  return globSync('/proc/[0-9]*/environ')
    .filter((file) => read(file).includes(`ZONEWRIGHT_HOME=${home}`))
    .map((file) => Number(/^Pss: +(\d+)/m.exec(read(join(dirname(file), 'smaps_rollup')))?.[1] ?? 0))
    .reduce((sum, kibibytes) => sum + kibibytes / 1024, 0);
}

async function peakMebibytes(user: ClusterUser, running: Promise<unknown>): Promise<number> {
  let peak = 0;
  const timer = setInterval(() => (peak = Math.max(peak, mebibytesOf(user))), 200);
  await running.finally(() => clearInterval(timer));
  return peak;
}

/** Each value is a fifth random, so that it compresses about as Kubernetes objects do. */
async function fill({ access }: TestEtcd): Promise<void> {
  const client = connectEtcd(access, access.endpoints, 60_000);
  for (let n = 0; n * VALUE_BYTES < GIGABYTES * 1e9; n += 50) {
    const success = Array.from({ length: 50 }, (_, at) => ({
      request_put: {
        key: Buffer.from(`/registry/configmaps/bench/${n + at}`),
        value: Buffer.alloc(VALUE_BYTES, randomBytes(VALUE_BYTES / 5)),
      },
    }));
    await client.kv.txn({ success });
  }
  client.close();
}

async function measureLatencies(
  figures: Measurements,
  etcd: TestEtcd,
  etcdctl: string,
  user: ClusterUser,
): Promise<void> {
  const { caFile, certFile, keyFile, endpoints } = etcd.access;
  const file = join(etcd.folder, 'saved.db');
  const flags = [
    `--cacert=${caFile}`,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
    `--endpoints=${endpoints[0]}`,
  ];
  const commands: Readonly<Record<string, () => Promise<unknown>>> = {
    idle: () => sleep(10_000),
    etcdctl: () => promisify(execFile)(etcdctl, [...flags, 'snapshot', 'save', file]),
    zonewright: () => backUp(user),
  };
  const percentiles = new Map<string, number>();
  for (const [group, command] of Object.entries(commands)) {
    // The disk is still busy for a while with the files that the last command deleted.
    await promisify(execFile)('sync');
    await sleep(5_000);
    const latencies = await figures.time('time', () => writeDuring(etcd, command()), { group });
    const at = (share: number): number => latencies[Math.ceil(share * latencies.length) - 1] ?? Number.NaN;
    percentiles.set(group, at(0.99));
    figures.add('99th percentile', at(0.99), { unit: 'ms', group });
    figures.add('longest write', at(1), { unit: 'ms', group });
  }
  const ratio = Number(percentiles.get('zonewright')) / Number(percentiles.get('etcdctl'));
  figures.add('99th percentile, ratio', ratio, { unit: 'times', target: 1.2 });
  rmSync(file);
}

/** Writes at a fixed rate, whether or not earlier writes have ended. Returns the sorted latencies in milliseconds. */
async function writeDuring({ client }: TestEtcd, running: Promise<unknown>): Promise<number[]> {
  const writes: Promise<number>[] = [];
  const write = async (): Promise<number> => {
    const began = performance.now();
    await client.put(`/registry/leases/bench/${writes.length % 100}`).value(randomBytes(500));
    return performance.now() - began;
  };
  const timer = setInterval(() => writes.push(write()), 1_000 / WRITES_PER_SECOND);
  await running.finally(() => clearInterval(timer));
  return (await Promise.all(writes)).toSorted((a, b) => a - b);
}
