import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createCollectionClient } from '../../activities/cloud/kubernetes/collections.ts';
import { ALL_APIS_SERVED, withScratchApiServer } from '../../activities/etcd/backup-api-server.ts';
import { withRestoredEtcd, withScratchFolder } from '../../activities/etcd/scratch.ts';
import { renderEncryptionConfiguration } from '../../domain/pki/secrets-encryption.ts';
import { startApiServer } from '../../test/activities/api-server-fixture.ts';
import { startEtcd, type TestEtcd } from '../../test/activities/etcd-fixture.ts';
import { saveSnapshot } from '../../test/activities/snapshot-fixture.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { type Measurement, Measurements } from '../measurement.ts';

const BASELINE = 'etcdutl snapshot restore and API server start';
const MEGABYTES = 400;
const OBJECT_BYTES = 40_000;
const { signal } = new AbortController();

export const openSnapshot: Bench = {
  name: 'open-snapshot',
  what: `etcd open on a snapshot of ${MEGABYTES} MB, compared with etcdutl and the start of an API server`,
  run: measure,
};

async function measure({ repeat, say }: BenchOptions): Promise<readonly Measurement[]> {
  const figures = new Measurements();
  const tools = await obtainAllTools(['kubectl', 'kube-apiserver']);
  const etcd = await startEtcd('--snapshot-count=500', '--snapshot-catchup-entries=100');
  try {
    const { small, large } = await makeSnapshots(etcd);
    for (let round = 1; round <= repeat; round++) {
      const baseline = await measureBaseline(etcd, large, tools['kube-apiserver']);
      const query = await runOpen(large, '--', tools.kubectl, 'get', 'configmap', 'filler-0');
      const summary = await runOpen(large);
      const empty = await runOpen(small);
      figures.add(BASELINE, baseline, { unit: 's' });
      figures.add('answer of kubectl', query.firstSeconds, { unit: 's', baseline: BASELINE });
      figures.add('ratio to the baseline', query.firstSeconds / baseline, { unit: 'times', target: 1.5 });
      figures.add('counts by namespace and kind', summary.firstSeconds, { unit: 's' });
      figures.add('check of every object', summary.seconds, { unit: 's' });
      figures.add('peak memory', summary.mebibytes, { unit: 'MiB' });
      figures.add('peak memory with an empty cluster', empty.mebibytes, { unit: 'MiB' });
      say(`${round} of ${repeat}`);
    }
  } finally {
    await etcd.stop();
  }
  return figures.all();
}

async function makeSnapshots(etcd: TestEtcd): Promise<{ small: string; large: string }> {
  const apiServer = await startApiServer(etcd, renderEncryptionConfiguration([], 'plain'), {
    flags: ['--watch-cache=false'],
  });
  try {
    const small = await saveSnapshot(etcd, 'small.db');
    const api = createCollectionClient(apiServer.access, signal);
    const typed = { apiVersion: 'v1', kind: 'ConfigMap' };
    for (let n = 0; n < (MEGABYTES * 1_000_000) / OBJECT_BYTES; n++)
      await api.create(
        { ...typed, plural: 'configmaps', namespaced: true },
        {
          ...typed,
          metadata: { name: `filler-${n}`, namespace: 'default' },
          data: { value: randomBytes(OBJECT_BYTES / 2).toString('hex') },
        },
      );
    return { small, large: await saveSnapshot(etcd, 'large.db') };
  } finally {
    await apiServer.stop();
  }
}

/** Leaves out the start of etcd, which lies between the two. */
async function measureBaseline({ scratch, folder }: TestEtcd, file: string, path: string): Promise<number> {
  const data = join(folder, 'restored');
  const began = performance.now();
  execFileSync(scratch.etcdutl, ['snapshot', 'restore', file, `--data-dir=${data}`], { stdio: 'ignore' });
  const restoreMs = performance.now() - began;
  rmSync(data, { recursive: true });
  const launch = {
    path,
    serviceCidr: '10.96.0.0/16',
    encryptionConfiguration: undefined,
    waitFor: ALL_APIS_SERVED,
    onProgress: () => undefined,
  };
  const startMs = await withScratchFolder(scratch, (workDir) =>
    withRestoredEtcd(scratch, workDir, file, signal, (etcd) => {
      const starting = performance.now();
      return withScratchApiServer(
        { ...launch, workDir, etcd },
        signal,
        async () => performance.now() - starting,
      );
    }),
  );
  return (restoreMs + startMs) / 1_000;
}

const PRINT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.error(fs.readFileSync("/proc/self/status","utf8")));import fs from "node:fs"';

async function runOpen(...args: readonly string[]) {
  const began = performance.now();
  const elapsed = (): number => (performance.now() - began) / 1_000;
  const child = spawn(process.execPath, [
    '--import',
    PRINT_PEAK,
    join(import.meta.dirname, '../../bin/cli.mjs'),
    'etcd',
    'open',
    ...args,
  ]);
  let firstSeconds = Number.NaN;
  child.stdout.once('data', () => (firstSeconds = elapsed()));
  const [[code], stderr] = await Promise.all([once(child, 'close'), text(child.stderr)]);
  if (code !== 0) throw new Error(`Cannot measure: ${stderr}`);
  return { firstSeconds, seconds: elapsed(), mebibytes: Number(/VmHWM:\s*(\d+)/.exec(stderr)?.[1]) / 1024 };
}
