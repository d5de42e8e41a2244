/** A zone of three directors starts to encrypt its Secrets. The tests build on each other. */
import { GetObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { good, json, run } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { StoryZone } from './stories.ts';
import { assertCanaries, createCanaries, runWithKilledWorkers, type Canaries } from './recovery-checks.ts';

const NO_QUESTIONS = ['--yes', '--on-failure', 'roll-back'];

suite('the encryption of Secrets', { timeout: 1_800_000 }, () => {
  const zone = new StoryZone('three directors');
  let canaries: Canaries;
  let plainBackup: string;
  before(async () => {
    // No update can turn the encryption off.
    await zone.discard();
    await zone.open({ 'kubernetes.encryptSecrets': false });
    canaries = await createCanaries(zone);
  });

  /** Takes a backup, and searches its stored snapshot for the canaries' values. */
  async function backUpAndSearch() {
    const { backup } = (await json<{ result: { backup: string } }>('etcd', 'backup', zone.name)).result;
    const context = loadContext('sandbox');
    const snapshot = await withAws(context, async ({ s3 }) => {
      const read = async (Key: string) => {
        const { Body } = await s3.send(new GetObjectCommand({ Bucket: context.store.bucket, Key }));
        return Buffer.from((await Body?.transformToByteArray()) ?? []);
      };
      const record = await read(backupKeys(backupFolder(zone.name, backup)).record);
      return read((JSON.parse(record.toString()) as { key: string }).key);
    });
    assert.ok(snapshot.includes(canaries.configMap), 'the search finds the value of the ConfigMap');
    return { backup, hasSecret: snapshot.includes(canaries.secret) };
  }

  async function assertEveryDirectorReadsTheSecret(): Promise<void> {
    const border = await zone.machine('border-0');
    const directors = [...(await machinesOf(zone.name, 'director-*')).values()];
    assert.equal(directors.length, 3);
    for (const { privateIp } of directors) {
      const options = [`--server=https://${privateIp}:6443`, '-n', canaries.namespace];
      const value = await kubectl(
        border,
        ...options,
        'get',
        'secret',
        'canary',
        '-o',
        'jsonpath={.data.value}',
      );
      assert.equal(atob(value), canaries.secret);
    }
  }

  test('is off if the zone file says so: a snapshot contains the value of a Secret', async () => {
    const { backup, hasSecret } = await backUpAndSearch();
    assert.ok(hasSecret);
    plainBackup = backup;
  });

  test('is turned on by "zone update", although the Temporal workers are killed', async (t) => {
    const file = zone.file({ 'kubernetes.encryptSecrets': true });
    const point = { id: `update-${zone.name}`, step: /^machines\/director-1\/instance$/ };
    const { seconds } = await runWithKilledWorkers(point, 'zone', 'update', file, ...NO_QUESTIONS);
    t.diagnostic(`the update took ${seconds} s`);
    await assertEveryDirectorReadsTheSecret();
    assert.equal((await backUpAndSearch()).hasSecret, false);
    assert.match((await run('zone', 'update', file, '--plan')).stdout, /needs no changes/);
  });

  test('cannot be turned off again', async () => {
    const { code, stderr } = await run(
      'zone',
      'update',
      zone.file({ 'kubernetes.encryptSecrets': false }),
      '--yes',
    );
    assert.equal(code, 2);
    assert.match(stderr, /cannot be turned off/);
  });

  test('also covers the Secrets of an earlier backup, once it is restored', async () => {
    await kubectl(await zone.machine('border-0'), '-n', canaries.namespace, 'delete', 'secret', 'canary');
    await good('etcd', 'restore', zone.name, plainBackup, ...NO_QUESTIONS);
    await assertCanaries(zone, canaries);
    await assertEveryDirectorReadsTheSecret();
    assert.equal((await backUpAndSearch()).hasSecret, false);
  });
});
