/** Tests a director that boots from a snapshot, with the join's code, real etcdutl and a real etcd on the result. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withRestoredEtcd, withScratchFolder } from '../../activities/etcd/scratch.ts';
import type { JoinDependencies } from '../../agents/join/machine.ts';
import { JoinReport } from '../../agents/join/report.ts';
import { mountDisks } from '../../agents/join/disks.ts';
import { restoreEtcd } from '../../agents/join/restore.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startEtcd, type TestEtcd } from '../activities/etcd-fixture.ts';
import { machineConfig, makeRoot, memoryStore, nodeFacts, type MemoryStore } from './machine-fixture.ts';

suite('restore at boot', () => {
  let etcd: TestEtcd;
  let snapshot: Buffer;
  let revision: number;
  let root: ReturnType<typeof makeRoot>;
  let store: MemoryStore;
  before(async () => {
    etcd = await startEtcd();
    for (let n = 0; n < 20; n++) await etcd.client.put(`/registry/${n}`).value(`value ${n}`);
    revision = Number((await etcd.client.put('/registry/last').value('yes')).header.revision);
    const file = join(etcd.folder, 'snapshot.db');
    const { caFile, certFile, keyFile, endpoints } = etcd.access;
    const tls = [`--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
    execFileSync(
      await obtainToolByName('etcdctl'),
      [...tls, `--endpoints=${endpoints[0]}`, 'snapshot', 'save', file],
      {
        stdio: 'ignore',
      },
    );
    snapshot = readFileSync(file);
  });
  after(() => etcd?.stop());
  beforeEach((context) => {
    root = makeRoot(machineConfig('director'));
    store = memoryStore();
    if ('after' in context) context.after(() => root.remove());
  });

  const config = (restore?: { sha256: string }) => {
    const given = machineConfig('director');
    const changed = { ...given.cluster.etcd, ...(restore ? { restore } : {}) };
    return machineConfigSchema.parse({ ...given, cluster: { ...given.cluster, etcd: changed } });
  };
  const expectedSnapshot = () => ({
    sha256: createHash('sha256').update(snapshot).digest('hex'),
  });
  const machine = async (): Promise<JoinDependencies> => ({
    files: root.files,
    systemd: { enable: never, joinAgain: never, start: never, stop: never, restart: never, states: never },
    report: new JoinReport('boot-1'),
    readFacts: never,
    openStore: never,
    pollMs: 20,
    healthMs: 1_000,
    etcdutl: await obtainToolByName('etcdutl'),
  });
  const restored = async (restore = expectedSnapshot()) =>
    restoreEtcd(await machine(), config(restore), nodeFacts(), store);
  const data = (): string => root.files.at('/var/lib/etcd/member');

  test('a director with an etcd volume waits until the volume is mounted', async () => {
    const given = machineConfig('director');
    const etcdConfig = { ...given.cluster.etcd, ownVolume: true };
    const withVolume = { ...given, cluster: { ...given.cluster, etcd: etcdConfig } };
    const started: string[] = [];
    const states = ['activating', 'active'];
    const systemd = {
      ...(await machine()).systemd,
      start: async ([unit = '']: readonly string[]) => void started.push(unit),
      states: async () => states.splice(0, 1),
    };
    await mountDisks({ ...(await machine()), systemd }, machineConfigSchema.parse(withVolume));
    assert.deepEqual([started, states], [['zonewright-etcd-volume.service'], []]);
    assert.equal(root.files.read('/etc/zonewright/etcd-volume'), '');
    // Without a volume, no unit is started.
    await mountDisks(await machine(), config());
  });

  test('the director waits for the snapshot and restores it with a higher revision', async () => {
    const joining = restored();
    await sleep(100);
    assert.ok(!existsSync(data()));
    store.objects.set(store.keys.snapshot, snapshot.toString('base64'));
    await joining;
    assert.ok(!existsSync(root.files.at('/var/lib/etcd/restore.db')));
    const db = join(data(), 'member/snap/db');
    const { revision: now } = JSON.parse(
      execFileSync(await obtainToolByName('etcdutl'), ['snapshot', 'status', db, '-w', 'json'], {
        encoding: 'utf8',
      }),
    ) as { revision: number };
    assert.ok(now >= revision + 1_000_000, `${now} after ${revision}`);
  });

  test('the restored etcd contains the original data', () =>
    withScratchFolder(etcd.scratch, async (own) => {
      const file = join(etcd.folder, 'snapshot.db');
      await withRestoredEtcd(etcd.scratch, own, file, new AbortController().signal, async (client) => {
        assert.equal(await client.get('/registry/last').string(), 'yes');
      });
    }));

  test('a snapshot with the wrong checksum is rejected', async () => {
    store.objects.set(store.keys.snapshot, snapshot.subarray(1).toString('base64'));
    await assert.rejects(restored(), /the snapshot has SHA-256 [0-9a-f]{64}, expected/);
    assert.ok(!existsSync(data()));
  });

  test('nothing is restored if etcd already has data or no restore is configured', async () => {
    store.objects.set(store.keys.snapshot, snapshot.toString('base64'));
    await restored();
    const before = readFileSync(join(data(), 'member/snap/db'));
    store.objects.set(store.keys.snapshot, Buffer.from('other').toString('base64'));
    await restored();
    assert.ok(before.equals(readFileSync(join(data(), 'member/snap/db'))));
    root.remove();
    root = makeRoot(machineConfig('director'));
    await restoreEtcd(await machine(), config(), nodeFacts(), store);
    assert.ok(!existsSync(data()));
  });
});

const never = (): never => assert.fail('not part of a restore');
