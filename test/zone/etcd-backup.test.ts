/** Backups of the shared zone: manual and scheduled backups, retention, and detection of a damaged backup. */
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { readRecoverySet } from '../../activities/cloud/store/recovery-sets.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { backupKeys } from '../../domain/etcd/backup.ts';
import { encryptionKeyOfRecoverySet, manifestOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import type { RetentionRecord } from '../../domain/etcd/retention-record.ts';
import { good, json, run } from '../system/cli.ts';
import { inside, type Machine } from '../system/machines.ts';
import { resultOf, startByHand } from '../system/temporal-cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const CACHE = '/var/cache/zonewright-worker';
const SCHEDULE = `backup-${ZONE}`;
interface Done {
  readonly operation: string;
  readonly state: string;
  readonly result: { readonly backup: string; readonly verdict: string; readonly removed: readonly string[] };
}

suite('backups of a zone', () => {
  let border: Machine;
  let first: string;
  before(async () => {
    const found = (await sharedZone()).get('border-0');
    assert.ok(found);
    border = found;
  });
  after(async () => {
    await run('schedule', 'rm', SCHEDULE, '--yes');
  });

  const backups = async (): Promise<Backup[]> =>
    (await json<{ backups: Backup[] }>('etcd', 'backups', ZONE)).backups;

  test('a backup is streamed, proven, listed, and leaves nothing on the border', async () => {
    const { result } = await json<Done>('etcd', 'backup', ZONE, '--reason', 'test');
    first = result.backup;
    assert.equal(result.verdict, 'proven');
    const listed = (await backups()).find(({ backup }) => backup === first);
    assert.equal(listed?.state, 'proven');
    const checks = listed.proofs[0]?.checks.map(({ check, outcome }) => [check.split(' ')[0], outcome]);
    assert.deepEqual(
      checks,
      ['size', 'SHA-256', 'revision', 'nonce', 'keys', 'HashKV', 'Secret'].map((check) => [check, 'same']),
    );
    assert.equal((await inside(border, 'ls', CACHE)).trim(), '');
    assert.doesNotMatch(await inside(border, 'ps', '-eo', 'args'), /etcd --name=proof|kube-apiserver/);
  });

  test("a backup has a complete recovery set, whose key decrypted the proof's Secret", async () => {
    const listed = (await backups()).find(({ backup }) => backup === first) ?? assert.fail();
    assert.equal(listed.hasRecoverySet, true);
    assert.match(listed.proofs[0]?.checks.at(-1)?.text ?? '', /decrypted with the recovery set's key/);
    const context = loadContext('sandbox');
    const location = { bucket: context.store.bucket, folder: listed.folder };
    const set = await withAws(context, ({ s3 }) =>
      readRecoverySet(s3, location, AbortSignal.timeout(60_000)),
    );
    assert.ok(set && encryptionKeyOfRecoverySet(set));
    assert.deepEqual([manifestOfRecoverySet(set).zone, set.missing], [ZONE, []]);
    assert.doesNotMatch(JSON.stringify(set), /PRIVATE KEY/);
  });

  test('a schedule takes backups without approval, and retention keeps the newest proven one', async () => {
    const rules = { last: 1, hourly: 0, daily: 0, weekly: 0 };
    const keep = Object.entries(rules).flatMap(([rule, count]) => [`--keep-${rule}`, String(count)]);
    await good('etcd', 'backup', ZONE, '--every', '12h', ...keep);
    await good('etcd', 'backup', ZONE, '--every', '6h');
    const { retention } = await json<{ retention: RetentionRecord }>('etcd', 'backups', ZONE);
    assert.deepEqual(retention.rules, rules, 'another interval changes no rule');
    await good('etcd', 'pin', ZONE, first, '--reason', 'a test');
    const pinned = await json<Done>('etcd', 'backup', ZONE);
    assert.deepEqual(pinned.result.removed, []);
    assert.match(
      (await run('etcd', 'backup', ZONE, '--plan')).stdout,
      new RegExp(`${first} +keep +pinned by`),
    );
    await good('etcd', 'unpin', ZONE, first);
    const { schedules } = await json<{ schedules: { id: string; everyMs: number; paused: boolean }[] }>(
      'schedule',
      'list',
    );
    assert.deepEqual(
      schedules.filter(({ id }) => id === SCHEDULE).map(({ everyMs, paused }) => [everyMs, paused]),
      [[6 * 3_600_000, false]],
    );
    await good('schedule', 'pause', SCHEDULE, '--reason', 'a test');
    assert.equal((await run('schedule', 'pause', SCHEDULE)).code, 3);
    const { operation, result } = await json<Done>('schedule', 'trigger', SCHEDULE);
    assert.match(operation, new RegExp(`^${SCHEDULE}-\\d{4}-`));
    assert.deepEqual(result.removed, [first, pinned.result.backup]);
    assert.deepEqual(
      (await backups()).map(({ backup, claim }) => [backup, claim?.actor]),
      [[result.backup, `schedule:${SCHEDULE}`]],
    );
    await good('schedule', 'resume', SCHEDULE);
    assert.equal((await run('schedule', 'resume', SCHEDULE)).code, 3);
  });

  test('a backup whose proof finds no disk space is kept as unproven, and can be proven later', async () => {
    // A small file system over the cache directory, because filling the border's disk would fill the host's.
    await inside(border, 'mount', '-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', CACHE);
    await inside(border, 'chown', 'zonewright:', CACHE);
    const failed = await run('etcd', 'backup', ZONE, '--yes', '--on-failure', 'roll-back', '--json').finally(
      () => inside(border, 'umount', CACHE),
    );
    assert.equal(failed.code, 1);
    assert.match(failed.stdout, /bytes of disk space are needed.*is kept as unproven/);
    const [kept] = await backups();
    assert.deepEqual([kept?.state, kept?.hasRecoverySet], ['unproven', true]);
    await good('etcd', 'prove', ZONE, kept?.backup ?? '');
    assert.equal((await backups())[0]?.state, 'proven');
    // Retention leaves one proven backup, which the next test damages.
    await good('etcd', 'backup', ZONE, '--yes');
  });

  test('a damaged backup fails its proof and cannot be restored', async () => {
    const [latest] = await backups();
    assert.ok(latest?.snapshot);
    await withAws(loadContext('sandbox'), async ({ s3 }) => {
      const Bucket = loadContext('sandbox').store.bucket;
      const { key: Key, versionId: VersionId } = latest.snapshot!;
      const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key, VersionId }));
      const bytes = Buffer.from((await Body?.transformToByteArray()) ?? []);
      bytes[bytes.length >> 1]! ^= 1;
      const put = await s3.send(new PutObjectCommand({ Bucket, Key, Body: bytes }));
      const record = JSON.stringify({ ...latest.snapshot, versionId: put.VersionId });
      await s3.send(new PutObjectCommand({ Bucket, Key: backupKeys(latest.folder).record, Body: record }));
    });
    const proof = await run('etcd', 'prove', ZONE, latest.backup, '--json');
    assert.equal(proof.code, 1);
    assert.match(
      proof.stdout,
      /is not proven: SHA-256: it is [0-9a-f]{64}, expected .*etcdutl rejected the snapshot/,
    );
    const refused = await run('etcd', 'restore', ZONE, latest.backup, '--yes');
    assert.equal(refused.code, 3);
    assert.match(refused.stderr, /it is damaged\n {2}expected: a proven backup/);
    assert.equal((await run('etcd', 'restore', ZONE, 'latest', '--yes')).code, 2);
  });

  test('"temporal workflow start" takes a backup from a hand-written input', async () => {
    const id = await startByHand('EtcdBackupRestore', { zone: ZONE, onFailure: 'roll-back' });
    const { backup, verdict } = await resultOf<Done['result']>(id);
    assert.equal(verdict, 'proven');
    assert.ok(backup.startsWith(`${id}.`), backup);
    const listed = (await backups()).find((one) => one.backup === backup);
    assert.deepEqual([listed?.state, listed?.claim?.actor], ['proven', 'anonymous']);
  });

  test('bad input starts nothing', async () => {
    const cases: readonly (readonly [number, RegExp, ...string[]])[] = [
      [2, /Cannot find zone "zone99"/, 'etcd', 'backup', 'zone99'],
      [2, /Cannot start .* every/, 'etcd', 'backup', ZONE, '--every', '1m'],
      [2, /whole number from 0/, 'etcd', 'backup', ZONE, '--keep-last', '-1'],
      [2, /no backup has this name/, 'etcd', 'prove', ZONE, 'nosuch'],
      [2, /Cannot find schedule "nosuch"/, 'schedule', 'trigger', 'nosuch'],
    ];
    for (const [code, message, ...args] of cases) {
      const result = await run(...args);
      assert.equal(result.code, code, args.join(' '));
      assert.match(result.stderr, message);
    }
  });
});
