import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import {
  CreateMultipartUploadCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { connectEtcd } from '../../activities/cloud/etcd/client.ts';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { etcdBackupHandler, snapshotCopyHandler } from '../../activities/etcd/backup-handlers.ts';
import { withRestoredEtcd, withScratchFolder } from '../../activities/etcd/scratch.ts';
import { readSnapshot } from '../../activities/etcd/snapshot.ts';
import { hashAtRevision, countKeysAtRevision, fullReadTimeoutMs } from '../../activities/etcd/state.ts';
import { backupFolder, backupKeys, type ProofRecord, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { failedChecksText, skippedChecksText } from '../../domain/etcd/proof.ts';
import { updateRetentionRecord, readBackups } from '../../connections/backups/catalogue.ts';
import {
  withBackupUnpinned,
  withBackupPinned,
  withRetentionRules,
} from '../../domain/etcd/retention-record.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { startEtcd, type TestEtcd } from './etcd-fixture.ts';
import { handlerRunner, inActivity, uniqueOwner, type Attempt } from './run-handler.ts';

const bucket = 'backup-tests';
const signal = new AbortController().signal;

suite('etcd backups, with a real etcd and a real S3 server', () => {
  let cloud: Cloud;
  let etcd: TestEtcd;
  let good: SnapshotRecord;
  before(async () => {
    [cloud, etcd] = await Promise.all([startCloud(), startEtcd()]);
    await cloud.bucket(bucket);
    for (let n = 0; n < 400; n++) await etcd.client.put(`key-${n % 150}`).value(`value ${n} `.repeat(200));
    await etcd.client.kv.compact({ revision: '100' });
    good = await backup('good');
  });
  after(async () => {
    await etcd?.stop();
    await cloud?.stop();
  });

  const mutations = () => backupMutations(etcd.access, { s3: cloud.clients.s3, scratch: etcd.scratch });
  const inputOf = (name: string) => ({ bucket, folder: `zones/zone03/backups/${name}/`, backup: name });
  const take = (name: string, attempt?: Attempt): Promise<SnapshotRecord> =>
    inActivity(() => mutations()['etcd.snapshot'](inputOf(name)), attempt);
  const settle = (record: SnapshotRecord) =>
    inActivity(() =>
      retentionMutations(cloud.clients)['backup.settle']({ ...inputOf(record.backup), record }),
    );
  async function backup(name: string, attempt?: Attempt): Promise<SnapshotRecord> {
    const record = await take(name, attempt);
    await settle(record);
    return record;
  }
  const prove = (name: string): Promise<ProofRecord> =>
    inActivity(() => mutations()['etcd.prove']({ ...inputOf(name), operation: `prove-${name}` }));
  const read = async ({ key, versionId }: Pick<SnapshotRecord, 'key' | 'versionId'>): Promise<Buffer> => {
    const command = new GetObjectCommand({ Bucket: bucket, Key: key, VersionId: versionId });
    return Buffer.from((await (await cloud.clients.s3.send(command)).Body?.transformToByteArray()) ?? []);
  };

  /** Stores a copy of the good backup with another body and record fields, and proves it. */
  async function proveTampered(
    name: string,
    body: Buffer,
    change: Partial<SnapshotRecord> = {},
  ): Promise<ProofRecord> {
    const keys = backupKeys(inputOf(name).folder);
    const Key = keys.snapshot('1-1');
    const put = new PutObjectCommand({ Bucket: bucket, Key, Body: body });
    const { VersionId = 'null' } = await cloud.clients.s3.send(put);
    const record = { ...good, backup: name, key: Key, versionId: VersionId, ...change };
    await putObject(cloud.clients.s3, { bucket, key: keys.record }, JSON.stringify(record), undefined, {
      signal,
    });
    return prove(name);
  }
  /** Record fields that match a tampered body, so that only the snapshot's content can reveal the change. */
  const matchingRecord = (body: Buffer) => ({
    bytes: body.length,
    sha256: createHash('sha256').update(body).digest('hex'),
  });
  const assertNotProven = ({ verdict, checks: all }: ProofRecord, ...expected: RegExp[]): void => {
    assert.equal(verdict, 'not proven');
    for (const one of expected) assert.match(failedChecksText(all), one);
  };

  test('stores a complete snapshot that matches its checksums, and proves it by hash and key count', async () => {
    const body = await read(good);
    assert.equal(createHash('sha256').update(body).digest('hex'), good.sha256);
    assert.equal(body.length, good.bytes);
    assert.match(good.partsSha256, /^[A-Za-z0-9+/]{43}=-1$/);
    assert.deepEqual(good.hash, await hashAtRevision(etcd.client, good.revision));
    assert.equal(good.keys, await countKeysAtRevision(etcd.client, good.revision));
    assert.equal(good.keys, '151');
    const proof = await prove('good');
    assert.deepEqual(
      proof.checks.map(({ check, outcome }) => [check.split(' ')[0], outcome]),
      ['size', 'SHA-256', 'revision', 'nonce', 'keys', 'HashKV'].map((check) => [check, 'same']),
    );
    assert.equal(proof.verdict, 'proven');
    assert.deepEqual(leftInScratch(), []);
  });

  test('copies the snapshot for a new director once and never overwrites an existing copy', async () => {
    const handler = snapshotCopyHandler(cloud.clients, { bucket });
    const copies = handlerRunner('snapshot-copy', handler);
    const { key, versionId, sha256, bytes } = good;
    const machine = { roleId: 'AROA1', instanceId: 'i-1', storePrefix: '' };
    const plan = { bucket, from: { key, versionId }, sha256, bytes, ...machine, bumpRevision: 7 };
    const input = { owner: uniqueOwner('snapshot'), plan };
    const ref = await copies.create(input);
    assert.deepEqual(await copies.create(input, { attempt: 2 }), ref);
    const late = handler.create(plan, { tags: {}, signal } as never);
    await assert.rejects(late, { name: 'PreconditionFailed' });
    assert.deepEqual((await copies.describe(input))[0]?.ref, ref);
  });

  test('detects a truncated snapshot, even if the record was changed to match', async () => {
    const body = (await read(good)).subarray(0, good.bytes - 5_000);
    assertNotProven(
      await proveTampered('truncated', body),
      /size: it is \d+/,
      /SHA-256: it is/,
      /etcdutl rejected the snapshot/,
    );
    assertNotProven(
      await proveTampered('truncated-2', body, matchingRecord(body)),
      /^restore: etcdutl rejected the snapshot: .*hash|sha256/,
    );
  });

  test('detects a flipped bit', async () => {
    const body = await read(good);
    body[Math.floor(body.length / 2)]! ^= 1;
    assertNotProven(await proveTampered('flipped', body), /SHA-256: it is/, /etcdutl rejected the snapshot/);
    assertNotProven(
      await proveTampered('flipped-2', body, matchingRecord(body)),
      /^restore: etcdutl rejected the snapshot: /,
    );
  });

  test("detects a snapshot without etcd's checksum trailer", async () => {
    const body = (await read(good)).subarray(0, good.bytes - 32);
    assertNotProven(await proveTampered('bare', body), /size/, /SHA-256/, /etcdutl rejected the snapshot/);
    assertNotProven(
      await proveTampered('bare-2', body, matchingRecord(body)),
      /^restore: etcdutl rejected the snapshot: .*hash/,
    );
  });

  test('detects an empty snapshot', async () => {
    const body = Buffer.alloc(0);
    assertNotProven(
      await proveTampered('empty', body),
      /size: it is 0/,
      /SHA-256/,
      /restore: etcdutl rejected the snapshot/,
    );
    assertNotProven(
      await proveTampered('empty-2', body, { sha256: matchingRecord(body).sha256 }),
      /restore: etcdutl rejected the snapshot/,
    );
  });

  test('detects changed pages by HashKV, even if the trailer was recomputed', async () => {
    const body = (await read(good)).subarray(0, good.bytes - 32);
    const at = body.indexOf('value 399 ');
    assert.ok(at > 0);
    // Change every occurrence: the B+ tree is copy-on-write, and only one of the copies is live.
    for (let from = at; from >= 0; from = body.indexOf('value 399 ', from + 1)) body.write('VALUE', from);
    const whole = Buffer.concat([body, createHash('sha256').update(body).digest()]);
    assertNotProven(
      await proveTampered('changed', whole),
      /^SHA-256: it is [^;]*; HashKV at revision \d+, compacted to 100: it is/,
    );
    assertNotProven(
      await proveTampered('changed-2', whole, matchingRecord(whole)),
      /^HashKV at revision \d+/,
    );
  });

  test('detects by the nonce that an older snapshot was substituted', async () => {
    const older = await read(good);
    await etcd.client.put('later').value('yes');
    const newer = await backup('newer');
    const { key: _key, versionId: _version, backup: _backup, ...facts } = newer;
    assertNotProven(
      await proveTampered('older', older, facts),
      /SHA-256/,
      /revision: it is \d+, expected \d+/,
      /nonce: it is/,
    );
    assertNotProven(
      await proveTampered('older-2', older, { ...facts, ...matchingRecord(older) }),
      /^revision: it is/,
      /nonce: /,
    );
    assert.equal((await prove('newer')).verdict, 'proven');
  });

  test('detects a snapshot of another etcd, and only partly proves one taken during an alarm', async () => {
    const other = await startEtcd('--quota-backend-bytes=4194304');
    try {
      for (let n = 0; n < 900; n++) await other.client.put(`key-${n}`).value('of another zone');
      const { scratch } = other;
      const takeOther = async (name: string) => {
        const { 'etcd.snapshot': snapshot } = backupMutations(other.access, {
          s3: cloud.clients.s3,
          scratch,
        });
        const record = await inActivity(() => snapshot(inputOf(name)));
        await settle(record);
        return record;
      };
      const theirs = await takeOther('theirs');
      const body = await read(theirs);
      assertNotProven(await proveTampered('foreign', body), /SHA-256/, /revision/, /nonce/, /keys at/);
      assertNotProven(
        await proveTampered('foreign-2', body, matchingRecord(body)),
        /^revision/,
        /nonce/,
        /keys at/,
      );

      const fill = async () => {
        for (;;) await other.client.put('large').value('x'.repeat(1_000_000));
      };
      await assert.rejects(fill(), /database space exceeded/);
      await assertPartlyProven(
        await takeOther('full'),
        /^nonce: the source etcd rejected writes .*: NOSPACE on member \d+$/,
      );
      // Use a new client: the first one backs off after its rejected write.
      const client = connectEtcd(other.access, other.access.endpoints);
      const { alarms } = await client.maintenance.alarm({ action: 'Get' });
      const memberID = alarms[0]?.memberID ?? '';
      await client.maintenance.alarm({ action: 'Activate', alarm: 'Corrupt', memberID });
      client.close();
      await assertPartlyProven(await takeOther('corrupt'), /^nonce: .*CORRUPT on member \d+/);

      const bytes = readSnapshot(other.access, other.access.endpoints[0] ?? '', signal);
      await assert.rejects(async () => {
        // The snapshot is larger than the buffers, so etcd stops in the middle of the stream.
        for await (const _ of bytes) await other.stop();
      }, /ECONNRESET|closed before the snapshot was complete/);
    } finally {
      await other.stop();
    }
  });

  /** Asserts that no check failed and that the expected check was skipped. */
  async function assertPartlyProven(
    { backup: name, nonce }: SnapshotRecord,
    expected: RegExp,
  ): Promise<void> {
    assert.equal(nonce, undefined);
    const { verdict, checks } = await prove(name);
    assert.equal(verdict, 'partly proven', JSON.stringify(checks));
    assert.match(skippedChecksText(checks), expected);
  }

  test('compares the hash even if the source was compacted after the snapshot began', async () => {
    const body = await read(good);
    await etcd.client.kv.compact({ revision: '250' });
    const hash = await hashAtRevision(etcd.client, good.revision);
    assert.notEqual(hash.hash, good.hash.hash);
    const { verdict, checks } = await proveTampered('compacted', body, { hash });
    assert.equal(verdict, 'proven', JSON.stringify(checks));
    assert.match(checks.at(-1)?.check ?? '', /^HashKV at revision \d+, compacted to 250$/);
  });

  test('allows enough time to read an 8 GB database at 10 MB per second', () => {
    assert.ok(fullReadTimeoutMs(8e9) > 800_000);
  });

  test('judges the current object by its content if the recorded version does not exist', async () => {
    const versionId = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
    assert.equal((await proveTampered('copied', await read(good), { versionId })).verdict, 'proven');
    assertNotProven(await proveTampered('replaced', Buffer.from('x'), { versionId }), /SHA-256/);
    const key = backupKeys(inputOf('missing').folder).snapshot('none');
    assertNotProven(
      await proveTampered('missing', Buffer.from('x'), { versionId, key }),
      /^object: ".*" is not in the bucket$/,
    );
  });

  test('does not treat AccessDenied as a missing backup', async () => {
    const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
    await cloud.front.fault({ match: { service: 's3', action: 'GetObject' }, effect: denied });
    await assert.rejects(prove('good'), { type: 'CloudRefused' });
    await cloud.front.clearFaults();
    assert.equal((await prove('good')).verdict, 'proven');
  });

  test('retries a throttled upload part, and aborts the upload if a part is denied', async () => {
    for (let n = 0; n < 24; n++) await etcd.client.put(`large-${n}`).value('x'.repeat(1_000_000));
    const uploadPart = { service: 's3', action: 'UploadPart' };
    const progress: string[] = [];
    const onHeartbeat = (details: unknown) =>
      progress.push((details as { progress?: string } | undefined)?.progress ?? '');
    await cloud.front.fault({ match: { ...uploadPart, nth: 2, times: 2 }, effect: { kind: 'throttle' } });
    const whole = await backup('large', { onHeartbeat });
    await cloud.front.clearFaults();
    assert.match(whole.partsSha256, /-[3-9]$/);
    assert.equal((await prove('large')).verdict, 'proven');
    assert.ok(
      progress.some((one) => /^\d+\.\d MB of about \d+\.\d MB uploaded$/.test(one)),
      progress.join(),
    );
    const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
    await cloud.front.fault({ match: { ...uploadPart, nth: 3 }, effect: denied });
    await assert.rejects(backup('refused'), { type: 'CloudRefused' });
    await cloud.front.clearFaults();
    assert.deepEqual(await uploadsOf('refused'), []);
  });

  test('keeps one snapshot if Temporal delivers the same attempt twice', async () => {
    const [, second] = [await take('again'), await take('again')];
    assert.deepEqual(await settle(second), { ended: 0, deleted: 1 });
    assert.equal((await prove('again')).verdict, 'proven');
  });

  test('removes the incomplete uploads and unrecorded objects of crashed attempts', async () => {
    const Key = backupKeys(inputOf('dead').folder).snapshot('1-1');
    const begun = await cloud.clients.s3.send(
      new CreateMultipartUploadCommand({ Bucket: bucket, Key, ChecksumAlgorithm: 'SHA256' }),
    );
    assert.deepEqual(await uploadsOf('dead'), [begun.UploadId]);
    const record = await take('dead', { attempt: 2 });
    assert.match(record.attempt, /-2-\w+$/);
    const stray = backupKeys(inputOf('dead').folder).snapshot('1-3');
    await cloud.clients.s3.send(
      new PutObjectCommand({ Bucket: bucket, Key: stray, Body: 'complete, but late' }),
    );
    assert.deepEqual(await settle(record), { ended: 1, deleted: 1 });
    assert.deepEqual(await settle(record), { ended: 0, deleted: 0 });
    assert.deepEqual(await uploadsOf('dead'), []);
    assert.equal((await prove('dead')).verdict, 'proven');
  });

  test('keeps the snapshot that is recorded first if two attempts overlap', async () => {
    const [one, other] = await Promise.all([take('twice', { attempt: 1 }), take('twice', { attempt: 2 })]);
    assert.deepEqual(await settle(other), { ended: 0, deleted: 1 });
    await assert.rejects(settle(one), { type: 'Conflict' });
    assert.equal((await prove('twice')).verdict, 'proven');
  });

  test("reports etcd's own error if the member refuses the snapshot", async () => {
    await etcd.client.user('root').create('password');
    await etcd.client.user('root').addRole('root');
    await etcd.client.auth.authEnable();
    const bytes = readSnapshot(etcd.access, etcd.access.endpoints[0] ?? '', signal);
    await assert.rejects(bytes.next(), /^Error: etcdserver: /);
  });

  test('waits, naming the endpoints, if no member is healthy', async () => {
    const unreachable = { ...etcd.access, endpoints: ['https://127.0.0.1:1'] };
    const takeSnapshot = backupMutations(unreachable, { s3: cloud.clients.s3, scratch: etcd.scratch })[
      'etcd.snapshot'
    ];
    await assert.rejects(
      inActivity(() => takeSnapshot(inputOf('unreachable'))),
      { type: 'NotYet', message: /waiting for etcd at https:\/\/127.0.0.1:1/ },
    );
  });

  test('applies retention rules and pins, and counts only proofs of the recorded object version', async () => {
    const store = s3BackupStore(cloud.clients.s3, bucket, signal);
    const put = (key: string, document: object) => store.write(key, JSON.stringify(document), undefined);
    /** Writes the documents of a proven backup that was taken on the given day. */
    const document = async (backup: string, day: number, { versionId = 'null', claimed = backup } = {}) => {
      const keys = backupKeys(backupFolder('zone05', backup));
      const key = keys.snapshot('1-1');
      const startedAt = `2026-01-0${day}T00:00:00.000Z`;
      const origin = {
        zone: 'zone05',
        domain: 'zone05.example.com',
        zoneCreatedAt: '2026-01-01T00:00:00.000Z',
      };
      await put(keys.claim, { format: 1, ...origin, backup: claimed, actor: 'alice', startedAt });
      await store.write(key, 'x'.repeat(good.bytes), undefined);
      await put(keys.record, { ...good, backup, key, versionId: 'null', startedAt });
      const object = { key, versionId, sha256: good.sha256, bytes: good.bytes };
      const times = { startedAt, endedAt: startedAt };
      const proof = { format: 1, backup, operation: backup, verdict: 'proven', checks: [], etcd: '3' };
      await put(keys.proof('one'), { ...proof, object, ...times });
    };
    for (const [at, name] of ['a', 'b', 'c', 'd'].entries()) await document(name, at + 1);
    await document('of-another-version', 5, { versionId: 'w' });
    await document('passed-off', 6, { claimed: 'd' });
    const states = async () =>
      Object.fromEntries(
        (await readBackups(store, 'zone05', Date.now())).map(({ backup, state }) => [backup, state]),
      );
    const proven = { b: 'proven', d: 'proven', 'of-another-version': 'unproven', 'passed-off': 'damaged' };
    assert.deepEqual(await states(), { a: 'proven', c: 'proven', ...proven });
    const pin = { actor: 'alice', reason: 'audit', at: new Date().toISOString() };
    await updateRetentionRecord(store, 'zone05', (record) =>
      withBackupPinned(withRetentionRules(record, { last: 0, hourly: 0, daily: 0, weekly: 0 }), 'b', pin),
    );
    const retain = () =>
      inActivity(() => retentionMutations(cloud.clients)['backup.retain']({ bucket, zone: 'zone05' }));
    const { removed, problems } = await retain();
    assert.deepEqual([removed, problems.map(({ backup }) => backup)], [['a', 'c'], ['passed-off']]);
    assert.deepEqual(await states(), proven);
    await assert.rejects(
      updateRetentionRecord(store, 'zone05', (record) => withBackupPinned(record, 'a', pin)),
      /it is being removed/,
    );
    const handler = etcdBackupHandler(cloud.clients, { bucket });
    const undo = handler.remove({ id: backupFolder('zone05', 'b') }, undefined, { signal } as never);
    await assert.rejects(undo, /"b": alice has pinned it/);
    await updateRetentionRecord(store, 'zone05', (record) => withBackupUnpinned(record, 'b'));
    assert.deepEqual(await retain(), { removed: ['b'], problems });
  });

  const uploadsOf = async (name: string): Promise<unknown[]> => {
    const Prefix = inputOf(name).folder;
    const { Uploads = [] } = await cloud.clients.s3.send(
      new ListMultipartUploadsCommand({ Bucket: bucket, Prefix }),
    );
    return Uploads.map(({ UploadId }) => UploadId);
  };

  test('removes the scratch folder of a killed worker during the next proof', async () => {
    const own = join(etcd.scratch.folder, 'proof-999999-12345-abcdef');
    mkdirSync(own, { recursive: true });
    writeFileSync(join(own, 'snapshot.db'), 'secret');
    assert.equal((await prove('good')).verdict, 'proven');
    assert.deepEqual(leftInScratch(), []);
  });

  test('does not blame the backup if etcd or etcdutl is missing or killed', async () => {
    const ended = `${etcd.scratch.folder}-ended`;
    writeFileSync(ended, '#!/bin/sh\nkill -TERM $$\n', { mode: 0o755 });
    for (const other of [{ etcd: ended }, { etcdutl: ended }, { etcdutl: '/nonexistent' }]) {
      const proving = backupMutations(etcd.access, {
        s3: cloud.clients.s3,
        scratch: { ...etcd.scratch, ...other },
      })['etcd.prove'];
      await assert.rejects(
        inActivity(() => proving({ ...inputOf('good'), operation: 'disturbed' })),
        { type: 'CloudUnavailable', nonRetryable: false },
      );
    }
    await withScratchFolder(etcd.scratch, async (own) => {
      writeFileSync(join(own, 'snapshot'), await read(good));
      const killEtcd = async () => {
        process.kill(Number(readFileSync(join(own, 'etcd.pid'), 'utf8')), 'SIGKILL');
      };
      await assert.rejects(
        withRestoredEtcd(etcd.scratch, own, join(own, 'snapshot'), signal, killEtcd),
        /was killed by SIGKILL/,
      );
    });
  });

  const leftInScratch = (): string[] => readdirSync(etcd.scratch.folder);
});
