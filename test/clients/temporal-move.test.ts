/** The move to another Temporal, between real servers. `system/temporal-move` adds the machines, a zone and a cluster. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Client } from '@temporalio/client';
import { stringify } from 'yaml';
import { Mover } from '../../clients/control-plane/instance/mover.ts';
import { withNamespace } from '../../clients/control-plane/instance/namespace.ts';
import { temporalContextOf } from '../../clients/control-plane/instance/serve-process.ts';
import { moveLines, withChosenTemporal } from '../../clients/control-plane/move.ts';
import { dataFolder } from '../../clients/serve/data-folder.ts';
import { embeddedTemporalProcess } from '../../clients/serve/processes.ts';
import { SupervisedProcess } from '../../clients/serve/supervised-process.ts';
import { setUpTemporalNamespace } from '../../clients/setup/temporal.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { temporalConnectionOptions } from '../../connections/temporal.ts';
import { scheduleOptions } from '../../domain/schedules.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { startTemporal } from '../temporal-server.ts';

silenceSdkLogs();
const program = await obtainToolByName('temporal');
const scratch = mkdtempSync(join(tmpdir(), 'zonewright-move-'));
process.env['ZONEWRIGHT_HOME'] = scratch;
const server = await startTemporal();
after(async () => {
  await server.teardown();
  rmSync(scratch, { recursive: true });
});
const quiet = () => undefined;

const INSTALLED = {
  format: 1,
  context: { environment: { name: 'prod', domain: 'prod.example.com' } },
  namespace: 'default',
  ca: { certificatePem: '', keyPem: '' },
  contextFiles: {},
  files: {},
};
const moved = (id, external, more = {}) => ({
  ...INSTALLED,
  temporal: { id, ...(external && { external: { settings: external, files: {} } }), ...more },
});
const atServer = (namespace, more) => moved(namespace, { address: server.address, namespace }, more);

/** A machine whose `serve` is only Temporal and its namespace. No worker runs, so workflows stay open. */
async function machineWith(t, settings) {
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  function contextOf(one) {
    const context = temporalContextOf(one, scratch);
    return context.temporal.embedded
      ? { ...context, temporal: { address, namespace: 'default', embedded: true } }
      : context;
  }
  let embedded;
  const machine = {
    stateFile: join(mkdtempSync(join(scratch, 'volume-')), 'state.json'),
    serving: undefined,
    broken: [],
    beforeStop: quiet,
    log: quiet,
    contextOf,
    readSettings: async (id) => settings[id],
    async serve(id) {
      if (machine.serving !== id) {
        await embedded?.stop();
        const context = contextOf(settings[id]);
        mkdirSync(dataFolder(context.name), { recursive: true });
        embedded = context.temporal.embedded
          ? new SupervisedProcess(embeddedTemporalProcess(context, program), quiet)
          : undefined;
        await embedded?.start();
        if (!machine.broken.includes(id)) await withNamespace(context, setUpTemporalNamespace);
        machine.serving = id;
      }
      return machine.broken.includes(id)
        ? { problems: ['serve exited'], restarts: 3 }
        : { problems: [], restarts: 0 };
    },
    async stop() {
      await machine.beforeStop();
      await embedded?.stop();
      machine.serving = undefined;
    },
    in: (id, body) => withNamespace(contextOf(settings[id]), body),
    /** Each step has a new mover, as after a reboot. */
    problemsOf: async (wanted, lastHealthy) =>
      (await new Mover(machine).converge(wanted, lastHealthy)).problems,
  };
  t.after(() => embedded?.stop());
  return machine;
}

const BACKUP = {
  id: 'backup-zone01',
  type: 'EtcdBackupRestore',
  zone: 'zone01',
  everyMs: 86_400_000,
  cron: '30 2 29 2 *',
  timeZone: 'Europe/Berlin',
  input: { zone: 'zone01' },
  summary: 'backs up',
  paused: true,
  note: 'paused by alice',
};
const byHand = (scheduleId, taskQueue) => ({
  scheduleId,
  spec: { calendars: [{ year: 2099 }], jitter: '1m' },
  action: { type: 'startWorkflow', workflowType: 'CheckDrift', taskQueue, args: [{ zone: 'zone01' }] },
});

async function createSchedules(client) {
  for (const options of [
    scheduleOptions(BACKUP),
    byHand('by-hand', 'zonewright'),
    byHand('billing', 'billing'),
  ])
    await client.schedule.create(options);
}

async function schedulesOf(client) {
  const found = {};
  for (const id of [BACKUP.id, 'by-hand', 'billing'])
    await client.schedule
      .getHandle(id)
      .describe()
      .then(
        ({ spec, action, policies, state, memo }) => (found[id] = { spec, action, policies, state, memo }),
        (error) => assert.equal(error.name, 'ScheduleNotFoundError'),
      );
  return found;
}

const startIn = (client, type, workflowId) =>
  client.workflow.start(type, { workflowId, taskQueue: 'zonewright' });
const stateOf = (id) => async (client) => (await client.workflow.getHandle(id).describe()).status.name;

test('the move waits for open operations, also for one that starts at the last moment, and keeps the schedules', async (t) => {
  const machine = await machineWith(t, {
    first: INSTALLED,
    cluster: atServer('prod.a1b2c'),
    fresh: moved('fresh'),
  });
  assert.deepEqual(await machine.problemsOf('first', 'first'), []);
  await machine.in('first', createSchedules);
  const { billing: _, ...schedules } = await machine.in('first', schedulesOf);
  await machine.in('first', (client) => startIn(client, 'ZoneWatch', 'watch-zone01'));

  machine.beforeStop = () => machine.in('first', (client) => startIn(client, 'NodeReplace', 'late'));
  assert.deepEqual(await machine.problemsOf('cluster', 'first'), [
    'the move waits for open operations: "late"',
  ]);
  machine.beforeStop = () => assert.fail('the servers were stopped during an operation');
  assert.deepEqual(await machine.problemsOf('cluster', 'first'), [
    'the move waits for open operations: "late"',
  ]);
  assert.equal(machine.serving, 'first');

  machine.beforeStop = quiet;
  await machine.in('first', (client) => client.workflow.getHandle('late').terminate());
  await until('the move', 60, async () => (await machine.problemsOf('cluster', 'first')).length === 0);
  assert.deepEqual(await machine.in('cluster', schedulesOf), schedules);
  assert.ok(existsSync(join(dataFolder('control-plane'), 'temporal.db')));
  await machine.problemsOf('cluster', 'cluster');
  assert.ok(!existsSync(dataFolder('control-plane')));

  await machine.in('cluster', async (client) => {
    await startIn(client, 'ZoneWatch', 'watch-zone01');
    await client.schedule.create(byHand('billing', 'billing'));
  });
  assert.deepEqual(await machine.problemsOf('fresh', 'cluster'), []);
  assert.deepEqual(await machine.in('fresh', schedulesOf), schedules);
  assert.equal(await machine.in('cluster', stateOf('watch-zone01')), 'RUNNING');
  await machine.problemsOf('fresh', 'fresh');
  assert.deepEqual(Object.keys(await machine.in('cluster', schedulesOf)), ['billing']);
  assert.equal(await machine.in('cluster', stateOf('watch-zone01')), 'TERMINATED');
});

test('going back finds the former Temporal unchanged, and clears the new one', async (t) => {
  const machine = await machineWith(t, { old: moved('old'), next: atServer('next') });
  await machine.problemsOf('old', 'old');
  await machine.in('old', createSchedules);
  const schedules = await machine.in('old', schedulesOf);
  assert.deepEqual(await machine.problemsOf('next', 'old'), []);
  assert.ok(BACKUP.id in (await machine.in('next', schedulesOf)));
  await machine.in('next', (client) => startIn(client, 'BakeAmi', 'bake'));
  const withoutNotifier = new Mover({
    ...machine,
    serve: async () => ({ problems: ['notify exited with code 2'], restarts: 3 }),
  });
  await until('the list', 30, () =>
    machine.in('next', async (client) => (await client.workflow.count()).count > 0),
  );
  assert.match(
    (await withoutNotifier.converge('old', 'old')).problems[0],
    /waits for open operations: "bake"/,
  );
  machine.broken = ['next'];
  const { problems, warnings } = await new Mover(machine).converge('old', 'old');
  assert.deepEqual(problems, []);
  assert.match(warnings.join(), /are lost: "bake"/);
  assert.deepEqual(await machine.in('old', schedulesOf), schedules);
  assert.deepEqual(await machine.in('next', schedulesOf), {});
});

test('a namespace in use is refused, but the own namespace at another address is kept as it is', async (t) => {
  const address = server.address.replace(/^.*:/, 'localhost:');
  const machine = await machineWith(t, {
    own: atServer('own'),
    used: atServer('used'),
    renamed: moved('renamed', { address, namespace: 'own' }),
  });
  await machine.problemsOf('own', 'own');
  for (const namespace of ['own', 'used']) {
    const client = new Client({ connection: server.connection, namespace });
    await setUpTemporalNamespace(client);
    await startIn(client, 'CreateZone', 'create-zone01');
    await until('the list', 30, async () => (await client.workflow.count()).count > 0);
  }
  const mover = new Mover(machine);
  for (const restarts of [1, 2, 3, 3]) {
    const health = await mover.converge('used', 'own');
    assert.match(health.problems[0], /namespace "used" is in use, by workflow "create-zone01"/);
    assert.deepEqual([health.restarts, machine.serving], [restarts, 'own']);
  }
  assert.deepEqual(await machine.problemsOf('renamed', 'own'), []);
  await machine.problemsOf('renamed', 'renamed');
  for (const id of ['renamed', 'used'])
    assert.equal(await machine.in(id, stateOf('create-zone01')), 'RUNNING');
});

test('only --abandon leaves a Temporal that does not answer', async (t) => {
  const lost = moved('lost', { address: `127.0.0.1:${await findFreeLocalPort()}`, namespace: 'prod' });
  const machine = await machineWith(t, {
    lost,
    plain: atServer('rescue'),
    abandons: atServer('rescue', { abandonsFormer: true }),
  });
  machine.broken = ['lost'];
  await machine.problemsOf('lost', 'lost');
  assert.match((await machine.problemsOf('plain', 'lost'))[0], /not healthy \(serve exited\); --abandon/);
  const { problems, warnings } = await new Mover(machine)
    .converge('abandons', 'lost')
    .then(() => new Mover(machine).converge('abandons', 'abandons'));
  assert.deepEqual([problems, machine.serving], [[], 'abandons']);
  assert.match(warnings[0], /former namespace "prod" at .* may still have schedules/);
});

function fileWith(temporal) {
  writeFileSync(join(scratch, 'temporal.yaml'), stringify({ temporal }));
  return { temporal: join(scratch, 'temporal.yaml') };
}
const CLOUD = {
  address: 'us-east-1.aws.api.temporal.io:7233',
  namespace: 'prod.a1b2c',
  tls: {},
  apiKeyFile: 'api.key',
};

test('an API key reaches the machine but not the plan, and a new key is no move', () => {
  const withKey = (before, begun, key) => {
    writeFileSync(join(scratch, 'api.key'), `${key}\n`);
    return withChosenTemporal(before, begun, fileWith(CLOUD));
  };
  const first = withKey(INSTALLED, INSTALLED, 'first secret');
  assert.deepEqual([first.format, first.temporal.formerNamespaces], [2, ['default']]);
  const plan = moveLines(INSTALLED, INSTALLED, first).join('\n');
  assert.match(plan, /the embedded Temporal → namespace "prod.a1b2c"/);
  assert.doesNotMatch(plan, /secret/);
  assert.equal(withKey(INSTALLED, first, 'first secret').temporal.id, first.temporal.id);
  assert.match(moveLines(INSTALLED, first, INSTALLED)[0], /interrupted move .* goes back/);

  const second = withKey(first, first, 'second secret');
  assert.deepEqual(moveLines(first, first, second), ["Temporal's apiKeyFile: changed"]);
  rmSync(join(scratch, 'api.key'));
  assert.equal(temporalConnectionOptions(temporalContextOf(second, scratch)).apiKey, 'second secret');

  const fresh = withChosenTemporal(second, second, { newDatabase: true });
  assert.deepEqual(fresh.temporal.formerNamespaces, ['default', 'prod.a1b2c']);
  assert.notEqual(withChosenTemporal(fresh, fresh, { newDatabase: true }).temporal.id, fresh.temporal.id);
});

test('settings that cannot work are refused before anything starts', () => {
  const choose = (options) => () => withChosenTemporal(INSTALLED, INSTALLED, options);
  const { apiKeyFile: _, ...plain } = CLOUD;
  for (const [temporal, expected] of [
    [{ ...plain, address: 'localhost:7233' }, /instance can reach/],
    [{ address: 'localhost:7233', namespace: 'default', embedded: true }, /--new-database/],
    [{ ...plain, awsIdentity: true }, /direct connection/],
    [{ ...plain, tls: undefined }, /TLS settings/],
    [{ ...plain, tls: { certFile: 'client.crt' } }, /both "certFile" and "keyFile"/],
    [{ ...plain, apiKeyFile: 'missing.key' }, /Cannot read ".*missing.key"/],
    [undefined, /temporal/],
  ])
    assert.throws(choose(fileWith(temporal)), expected);
  assert.throws(choose({ abandon: true }), /--abandon without a move/);
});
