/** The parts of `zonewright control-plane` that need no machine: the lock, the copy of the database, and the settings. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { DatabaseSync } from 'node:sqlite';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { CreateAliasCommand, CreateKeyCommand } from '@aws-sdk/client-kms';
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { Worker } from '@temporalio/worker';
import { DatabaseCopier } from '../../clients/control-plane/instance/database-copier.ts';
import { programForDatabase } from '../../clients/serve/temporal-program.ts';
import { copyDatabase, restoreDatabaseIfMissing } from '../../clients/control-plane/instance/database.ts';
import { serverContextOf, settingsDifferences, storeSettings } from '../../clients/control-plane/settings.ts';
import { withChosenTemporal } from '../../clients/control-plane/move.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import { InstallationLock } from '../../clients/control-plane/state/lock.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import { startCloud } from '../activities/emulator.ts';
import { startTemporal } from '../temporal-server.ts';

const cloud = await startCloud();
const scratch = mkdtempSync(join(tmpdir(), 'zonewright-control-plane-'));
after(async () => {
  await cloud.stop();
  rmSync(scratch, { recursive: true });
});
const { kms, s3 } = cloud.clients;
const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
await kms.send(new CreateAliasCommand({ AliasName: 'alias/zonewright', TargetKeyId: KeyMetadata.KeyId }));
const store = { aws: { kms, s3 }, bucket: await cloud.bucket('store') };
const program = await obtainToolByName('temporal');
const quiet = () => undefined;

async function withTemporal(folder, body) {
  mkdirSync(folder, { recursive: true });
  const temporal = await startTemporal({
    dbFilename: join(folder, 'temporal.db'),
    extraArgs: ['--sqlite-pragma=journal_mode=wal'],
  });
  await body(temporal).finally(() => temporal.teardown());
}

test('a running command keeps the lock, and a released lock is free at once', async () => {
  const first = new InstallationLock(store, 'the first', 100);
  await first.acquire(quiet);
  const second = new InstallationLock(store, 'the second', 1_000);
  await assert.rejects(second.acquire(quiet), /the first is changing it/);
  await first.release();
  await second.acquire(assert.fail);
  await second.release();
});

test('a command that wakes up after its lock was taken over may change nothing', async () => {
  let isAsleep = false;
  const send = (command) => (isAsleep ? Promise.reject(new Error('asleep')) : s3.send(command));
  const laptop = new InstallationLock({ ...store, aws: { s3: { send } } }, 'the laptop', 100);
  await laptop.acquire(quiet);
  isAsleep = true;
  const other = new InstallationLock(store, 'the other', 200);
  await other.acquire(quiet);
  isAsleep = false;
  await assert.rejects(laptop.assertHeld(), /the other is changing it/);
  await assert.rejects(laptop.lost, /the other is changing it/);
  await laptop.release();
  await assert.rejects(
    new InstallationLock(store, 'a third', 1_000).acquire(quiet),
    /the other is changing it/,
  );
  await other.release();
});

test('Temporal opens a copy that was taken while it wrote, and a truncated copy is not restored', async () => {
  const lost = join(scratch, 'lost');
  const restored = join(scratch, 'restored');
  assert.equal(await restoreDatabaseIfMissing(store, scratch, program, quiet), false);
  await withTemporal(lost, async ({ client }) => {
    const start = (workflowId) => client.workflow.start('Waits', { workflowId, taskQueue: 'none' });
    await start('before');
    await Promise.all([
      copyDatabase(store, lost),
      ...Array.from({ length: 30 }, (_, at) => start(`during-${at}`)),
    ]);
  });
  mkdirSync(restored);
  assert.equal(await restoreDatabaseIfMissing(store, restored, program, quiet), true);
  await withTemporal(restored, async ({ client }) =>
    assert.equal((await client.workflow.getHandle('before').describe()).status.name, 'RUNNING'),
  );
  assert.equal(await restoreDatabaseIfMissing(store, restored, program, quiet), false);

  const copy = { Bucket: store.bucket, Key: 'control-plane/machine/temporal.db.sealed' };
  const { Body, Metadata } = await s3.send(new GetObjectCommand(copy));
  await s3.send(
    new PutObjectCommand({ ...copy, Metadata, Body: (await Body.transformToByteArray()).subarray(0, -1) }),
  );
  await assert.rejects(restoreDatabaseIfMissing(store, scratch, program, quiet));
  assert.equal(existsSync(join(scratch, 'temporal.db')), false);
});

test('after a change of the schema, the copy comes back with the program that opens it', async () => {
  const lost = join(scratch, 'older');
  const restored = join(scratch, 'older-restored');
  await withTemporal(lost, ({ client }) =>
    client.workflow.start('Waits', { workflowId: 'old', taskQueue: 'none' }),
  );
  const template = join(scratch, 'newer.db');
  cpSync(lost, `${lost}-copy`, { recursive: true });
  const database = new DatabaseSync(join(`${lost}-copy`, 'temporal.db'), {
    enableDoubleQuotedStringLiterals: true,
  });
  database.exec(`CREATE TABLE added (id); VACUUM INTO '${template}'`);
  database.close();
  const install = (version, before = '') => {
    const text = `#!/bin/sh\n[ "$1" = --version ] && exec echo ${version}\n${before}\nexec '${program}' "$@"\n`;
    writeFileSync(join(scratch, `temporal-${version}`), text, { mode: 0o755 });
    return join(scratch, `temporal-${version}`);
  };
  const older = install('older');
  const newer = install(
    'newer',
    `for one; do case $one in --db-filename=*) cp -n '${template}' "\${one#*=}";; esac; done`,
  );
  await programForDatabase(lost, async () => older, quiet);

  const copier = new DatabaseCopier(store, { id: 'a1', folder: lost, program: newer }, assert.fail);
  await copier.copyIfDue(true);
  assert.equal(copier.version, 'older');
  assert.match(copier.warnings[0], /"newer" of this zonewright version cannot open.*--new-database/);
  mkdirSync(restored);
  assert.equal(await restoreDatabaseIfMissing(store, restored, newer, quiet, 'another'), false);
  assert.equal(await restoreDatabaseIfMissing(store, restored, newer, quiet, 'a1'), true);
  const chosen = await programForDatabase(restored, async () => newer, quiet);
  assert.equal(execFileSync(chosen, ['--version'], { encoding: 'utf8' }), 'older\n');
});

test('the settings of a moved control plane can be read again', async () => {
  const ca = { certificatePem: '', keyPem: '' };
  const installed = { format: 1, context: {}, namespace: 'default', ca, contextFiles: {}, files: {} };
  const moved = withChosenTemporal(installed, installed, { newDatabase: true });
  assert.deepEqual(await readSettings(store, { settings: await storeSettings(store, moved) }), moved);
});

test("the installer's workflows do not run on an ordinary control plane", () =>
  withTemporal(join(scratch, 'ordinary'), async ({ client, nativeConnection: connection }) => {
    const worker = await Worker.create({
      connection,
      taskQueue: 'any',
      workflowBundle: await workflowBundle(),
    });
    await worker.runUntil(async () => {
      for (const type of ['LaunchControlPlane', 'RemoveControlPlane']) {
        const options = {
          workflowId: type,
          taskQueue: 'any',
          args: ['create-zone01.1a2b3c4d'],
          workflowExecutionTimeout: '1m',
        };
        await assert.rejects(client.workflow.execute(type, options), ({ cause }) =>
          cause.message.startsWith('Only "zonewright control-plane"'),
        );
      }
    });
  }));

test("the settings carry the context's key files, but not the administrator's credentials", () => {
  const caller = {
    accountId: '123456789012',
    arn: 'arn:aws:sts::123456789012:assumed-role/Admin/alice@example.com',
  };
  const file = join(scratch, 'payload.key');
  writeFileSync(file, 'the payload key');
  const context = {
    name: 'prod',
    aws: {
      region: 'eu-west-1',
      profile: 'laptop',
      credentials: { accessKeyId: 'laptop', secretAccessKey: 'laptop' },
    },
    payloadEncryption: { keys: [{ id: 'key-3f9a61c07b2e', file }] },
  };
  assert.throws(() => serverContextOf({ context, caller }, false), /an entry for yourself/);
  const settings = serverContextOf(
    {
      context: { ...context, people: { 'alice@example.com': { aws: caller.arn, may: 'cluster-admin' } } },
      caller,
    },
    false,
  );
  assert.deepEqual(Object.keys(settings.context.people), ['alice@example.com']);
  assert.doesNotMatch(JSON.stringify(settings), /laptop/);
  assert.equal(settings.contextFiles[settings.context.payloadEncryption.keys[0].file], 'the payload key');
  assert.deepEqual(
    settingsDifferences(
      { ...settings, files: { 'serve.env': 'TOKEN=old' } },
      { ...settings, files: { 'serve.env': 'TOKEN=new' } },
    ),
    ['file serve.env: changed'],
  );
});
