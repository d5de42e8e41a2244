import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { etcdHealthMutations } from '../../activities/etcd/member-mutations.ts';
import { restoreMutations } from '../../activities/etcd/restore-mutations.ts';
import { readSnapshot } from '../../activities/etcd/snapshot.ts';
import { startEtcd, type TestEtcd } from './etcd-fixture.ts';
import { inActivity, retryActivity } from './run-handler.ts';

const NONCE_KEY = '/zonewright/nonce';
const SERVERS = '/registry/masterleases/';
let etcd: TestEtcd;
before(async () => {
  etcd = await startEtcd();
});
after(() => etcd.stop());

const mutations = () => restoreMutations(etcd.access);
const mark = (name: string) => inActivity(() => mutations()['etcd.mark']({ mark: name }));

async function nonce(value: string) {
  const { header } = await etcd.client.put(NONCE_KEY).value(value);
  return { key: NONCE_KEY, value, revision: header.revision };
}

test("writes a restore marker once per operation, replacing another operation's marker", async () => {
  const first = await mark('restore-1');
  const { header } = await etcd.client.put('/registry/pods/a').value('something');
  assert.deepEqual(await mark('restore-1'), first);
  const second = await mark('restore-2');
  assert.ok(BigInt(second.revision) > BigInt(header.revision));
  assert.deepEqual(await mark('restore-2'), second);
});

test("refuses a restored etcd that has newer data or lacks the backup's data", async () => {
  const written = await nonce('value');
  await mark('restore-3');
  const verify = (input: object) =>
    inActivity(() => mutations()['etcd.restored']({ nonce: written, servers: [], ...input }));
  await assert.rejects(
    verify({ mark: 'restore-3' }),
    /still contains data that was written after the backup/,
  );
  await assert.rejects(
    verify({ nonce: { ...written, value: 'other' } }),
    /does not contain the backup's data/,
  );
  await assert.rejects(
    verify({ nonce: { ...written, revision: '1' } }),
    /does not contain the backup's data/,
  );
  assert.deepEqual((await verify({ mark: 'restore-4' })).stale, []);
});

test('deletes the leases of API servers that no longer exist', async () => {
  const written = await nonce('value');
  for (const address of ['10.0.0.1', '10.0.0.2']) await etcd.client.put(SERVERS + address).value('it');
  const verify = () =>
    inActivity(() => mutations()['etcd.restored']({ nonce: written, servers: ['10.0.0.2'] }));
  assert.deepEqual((await verify()).stale, ['10.0.0.1']);
  assert.deepEqual((await verify()).stale, []);
  assert.deepEqual(await etcd.client.getAll().prefix(SERVERS).keys(), [`${SERVERS}10.0.0.2`]);
});

test("deletes a former leader's lease, and keeps those of the new director and of other controllers", async () => {
  const prefix = '/registry/leases/kube-system/';
  const holders = { 'kube-scheduler': 'i-01d', 'kube-controller-manager': 'i-0e3', other: 'i-01d' };
  for (const [name, id] of Object.entries(holders))
    await etcd.client.put(prefix + name).value(`k8s\0${id}.director`);
  await inActivity(() => mutations()['etcd.restored']({ servers: [], instanceId: 'i-0e3' }));
  assert.deepEqual(await etcd.client.getAll().prefix(prefix).keys(), [
    `${prefix}kube-controller-manager`,
    `${prefix}other`,
  ]);
});

test('makes a restored etcd writable even if it was full when it was backed up', async () => {
  const quota = '--quota-backend-bytes=4194304';
  const full = await startEtcd(quota);
  try {
    const fill = async () => {
      for (;;) await full.client.put('large').value('x'.repeat(1_000_000));
    };
    await assert.rejects(fill(), /database space exceeded/);
    const file = join(full.folder, 'snapshot.db');
    const data = join(full.folder, 'restored');
    const { signal } = new AbortController();
    for await (const piece of readSnapshot(full.access, full.access.endpoints[0] ?? '', signal))
      appendFileSync(file, piece);
    const peer = 'http://127.0.0.1:1';
    const member = ['--name=one', `--initial-cluster=one=${peer}`, `--initial-advertise-peer-urls=${peer}`];
    const revisions = ['--bump-revision=1000', '--mark-compacted'];
    const restore = ['snapshot', 'restore', file, `--data-dir=${data}`, ...member, ...revisions];
    execFileSync(full.scratch.etcdutl, restore, { stdio: 'ignore' });
    const restored = await startEtcd(quota, `--data-dir=${data}`);
    try {
      const health = () =>
        inActivity(() => etcdHealthMutations(restored.access)['etcd.health']({ members: 1 }));
      await assert.rejects(health(), /etcd has alarms: NOSPACE on member/);
      await retryActivity(() =>
        inActivity(() => restoreMutations(restored.access)['etcd.restored']({ servers: [] })),
      );
      assert.equal((await health()).members.length, 1);
    } finally {
      await restored.stop();
    }
  } finally {
    await full.stop();
  }
});
