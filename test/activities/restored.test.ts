import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { etcdHealthMutations } from '../../activities/etcd/member-mutations.ts';
import { restoreMutations } from '../../activities/etcd/restore-mutations.ts';
import { readSnapshot } from '../../activities/etcd/snapshot.ts';
import { startEtcd, type TestEtcd } from './etcd-fixture.ts';
import { inActivity, untilSettled } from './run-effect.ts';

const NONCE_KEY = '/zonewright/nonce';
const SERVERS = '/registry/masterleases/';
let etcd: TestEtcd;
before(async () => {
  etcd = await startEtcd();
});
after(() => etcd.stop());

const checks = () => restoreMutations(etcd.access);
const mark = (name: string) => inActivity(() => checks()['etcd.mark']({ mark: name }));

async function nonce(value: string) {
  const { header } = await etcd.client.put(NONCE_KEY).value(value);
  return { key: NONCE_KEY, value, revision: header.revision };
}

test('a mark is left once, whatever else is written in between; that of another operation replaces it', async () => {
  const first = await mark('restore-1');
  const { header } = await etcd.client.put('/registry/pods/a').value('something');
  assert.deepEqual(await mark('restore-1'), first);
  const second = await mark('restore-2');
  assert.ok(BigInt(second.revision) > BigInt(header.revision));
  assert.deepEqual(await mark('restore-2'), second);
});

test('an etcd that holds what was written after the backup, or not what the backup holds, is refused', async () => {
  const written = await nonce('value');
  await mark('restore-3');
  const look = (input: object) =>
    inActivity(() => checks()['etcd.restored']({ nonce: written, servers: [], ...input }));
  await assert.rejects(look({ mark: 'restore-3' }), /holds what was written after the backup/);
  await assert.rejects(look({ nonce: { ...written, value: 'other' } }), /does not hold what the backup does/);
  await assert.rejects(look({ nonce: { ...written, revision: '1' } }), /does not hold what the backup does/);
  assert.deepEqual((await look({ mark: 'restore-4' })).stale, []);
});

test('API servers that are gone are taken from those that serve', async () => {
  const written = await nonce('value');
  for (const address of ['10.0.0.1', '10.0.0.2']) await etcd.client.put(SERVERS + address).value('it');
  const look = () => inActivity(() => checks()['etcd.restored']({ nonce: written, servers: ['10.0.0.2'] }));
  assert.deepEqual((await look()).stale, ['10.0.0.1']);
  assert.deepEqual((await look()).stale, []);
  assert.deepEqual(await etcd.client.getAll().prefix(SERVERS).keys(), [`${SERVERS}10.0.0.2`]);
});

test('an etcd that was full when it was backed up takes writes once it is restored', async () => {
  const quota = '--quota-backend-bytes=4194304';
  const full = await startEtcd(quota);
  try {
    const fill = async () => {
      for (;;) await full.client.put('large').value('x'.repeat(1_000_000));
    };
    await assert.rejects(fill(), /database space exceeded/);
    const [file, data] = [join(full.folder, 'snapshot.db'), join(full.folder, 'restored')];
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
      await untilSettled(() =>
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
