/** An installed control plane with a zone moves to a Temporal cluster of two nodes, and from there to new databases. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import { RESTORE_MARKER_SCHEDULE } from '../../domain/operations/restore-marker.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import { TEMPORAL_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { skipWithout } from '../optional-tools.ts';
import { eventually, until } from '../waiting.ts';
import { cleanUps, computerOf, ec2, s3, sandboxCall, setInYaml, state, terminate } from './empty-account.ts';
import { CLUSTER_TOOLS, TemporalCluster } from './temporal-cluster.ts';

/** Named as in Temporal Cloud, so not as the border and the users know it. */
const NAMESPACE = 'prod.a1b2c';
const ADDRESS = `${TEMPORAL_SERVICE_ADDRESS}:7233`;
const UI = 'https://temporal.example.com';
const UPDATE = 'zonewright control-plane update --yes';
/** Runs a command with a copy of the context from before the moves, as a colleague has it. */
const COLLEAGUE = 'env ZONEWRIGHT_CONTEXT=colleague zonewright';

const skip = await skipWithout(...CLUSTER_TOOLS);
const alice = computerOf('alice');
const status = () => alice.json('zonewright control-plane status');
const contextOfAlice = () => parse(readFileSync(alice.contextFile, 'utf8'));
let cluster, before;

const step = (title, body) =>
  void test(title, { skip }, () =>
    body().catch(async (error) => {
      // This puts the machine's log into the sandbox's commands.log.
      await alice.start('zonewright control-plane logs').ended;
      throw error;
    }),
  );

async function whatMustStay() {
  const { address } = await status();
  const { schedules } = await alice.json(`${COLLEAGUE} schedule list`);
  const Filters = [
    { Name: 'instance-state-name', Values: ['running'] },
    { Name: 'tag:zonewright:zone', Values: ['zone01'] },
  ];
  const { Reservations } = await ec2.describeInstances({ Filters });
  return {
    address,
    schedules: schedules.map(({ id, everyMs, paused, note }) => ({ id, everyMs, paused, note })),
    machines: new Set(Reservations.flatMap(({ Instances }) => Instances.map(({ InstanceId }) => InstanceId))),
  };
}

/** A backup needs the zone's lock and its border. */
async function assertZoneIsManaged() {
  assert.deepEqual(await whatMustStay(), before);
  await alice.run(`${COLLEAGUE} etcd backup zone01 --yes --wait 3m`);
}

async function runningInCluster() {
  const client = cluster.client(NAMESPACE);
  const workflows = client.workflow.list({ query: "ExecutionStatus = 'Running'" });
  const ids = await Array.fromAsync(client.schedule.list(), ({ scheduleId }) => scheduleId);
  return {
    schedules: ids.filter((id) => id !== RESTORE_MARKER_SCHEDULE).toSorted((a, b) => a.localeCompare(b)),
    workflows: await Array.fromAsync(workflows, ({ workflowId }) => workflowId),
  };
}

async function copies() {
  const { Contents = [] } = await s3.listObjectsV2({
    Bucket: contextOfAlice().store.bucket,
    Prefix: 'control-plane/machine/temporal',
  });
  return Contents.map(({ Key }) => Key);
}

/** The sandbox leads its machines' connections to `ADDRESS` to this port of the computer. */
async function exposeCluster() {
  const server = createServer((socket) =>
    pipeline(socket, connect(splitHostPort(cluster.address)), socket, () => undefined),
  );
  await once(server.listen(splitHostPort(state.zoneProxy)).unref(), 'listening');
  const { tls } = cluster.contextSettings(NAMESPACE);
  const write = (name, more) =>
    writeFileSync(
      join(alice.folder, name),
      stringify({ temporal: { address: ADDRESS, namespace: NAMESPACE, ui: UI, ...more } }),
    );
  write('temporal.yaml', { tls });
  write('no-certificate.yaml', { tls: { serverName: tls.serverName, caFile: tls.caFile } });
}

step('a control plane has a zone, a paused schedule and one that no file names', async () => {
  await alice.run(`zonewright init --region ${state.region} --no-domain --name prod --small`);
  alice.useSandbox();
  alice.writeServerFiles();
  setInYaml(join(alice.folder, 'zone.yaml'), { 'kubernetes.version': SANDBOX_KUBERNETES });
  await alice.run('zonewright control-plane up --yes --files files');
  copyFileSync(alice.contextFile, join(dirname(alice.contextFile), 'colleague.yaml'));
  await alice.run('zonewright zone create zone.yaml --yes');
  cluster = await TemporalCluster.start();
  cleanUps.push(() => cluster.stop());
  await exposeCluster();
  await alice.run('zonewright schedule pause backup-zone01 --reason "for a test"');
  await alice.run('zonewright zone drift zone01 --every 24h');
  await until('both schedules', 30, async () => (before = await whatMustStay()).schedules.length === 2);
  assert.equal(before.machines.size, 3);
});

step('a cluster that refuses the machine changes nothing', async () => {
  assert.match(
    await alice.run(`${UPDATE} --temporal no-certificate.yaml`, 1),
    /cannot connect to [^]*went back/,
  );
  const { temporal, unfinished } = await status();
  assert.deepEqual([temporal.address, unfinished], [null, null]);
  assert.match(temporal.version, /Server \d/);
});

step(
  'the move waits for an open operation, and the address, the zone, the users and the schedules stay',
  async () => {
    const { operation } = await alice.json('zonewright zone adopt zone01 --ask --detach');
    const move = alice.start(`${UPDATE} --temporal temporal.yaml --json`);
    await move.prints(new RegExp(`waits for open operations: "${operation}"`));
    await until('the approval', 60, () => alice.run(`zonewright op approve ${operation}`));
    const { code, stdout, stderr } = await move.ended;
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stdout + stderr, /PRIVATE KEY/);
    const { temporal, next } = JSON.parse(stdout);
    assert.deepEqual([temporal, next], [{ address: ADDRESS, namespace: NAMESPACE, version: null }, []]);
    await assertZoneIsManaged();
    const { schedules, workflows } = await runningInCluster();
    assert.deepEqual(schedules, ['backup-zone01', 'drift-zone01']);
    assert.ok(workflows.includes('watch-zone01'), workflows.join());
    assert.equal((await alice.json(`zonewright op show ${operation}`)).operation.type, 'AdoptZone');
    assert.deepEqual(await copies(), []);
  },
);

step("the commands for the embedded Temporal point to the cluster's", async () => {
  assert.equal(contextOfAlice().temporal.namespace, NAMESPACE);
  const { code, stderr } = await alice.start(`timeout 60 ${COLLEAGUE} temporal ui`).ended;
  assert.ok(code !== 0 && stderr.includes(`open ${UI}`), stderr);
  assert.match(
    await alice.run('zonewright control-plane up --restore-database --yes', 3),
    /uses the Temporal at/,
  );
});

step('a move whose servers do not start goes back to the cluster', async () => {
  mkdirSync(join(alice.folder, 'broken'));
  writeFileSync(join(alice.folder, 'broken/notify.yaml'), 'receivers: 7\n');
  assert.match(await alice.run(`${UPDATE} --new-database --files broken`, 1), /went back/);
  assert.equal((await status()).temporal.address, ADDRESS);
  await assertZoneIsManaged();
});

step('a move to a new database leaves nothing running in the cluster', async () => {
  const { temporal, next } = await alice.json(`${UPDATE} --new-database`);
  assert.deepEqual([temporal.address, next], [null, []]);
  await assertZoneIsManaged();
  await eventually(
    async () => assert.deepEqual(await runningInCluster(), { schedules: [], workflows: [] }),
    60,
    2_000,
  );
  await cluster.stop();
});

step('a killed move from one database to another is finished by the same command', async () => {
  const former = await copies();
  const move = alice.start(`${UPDATE} --new-database`);
  await move.prints(/waiting: serve is starting/);
  await move.kill('SIGKILL');
  assert.deepEqual((await alice.json(`${UPDATE} --new-database`)).next, []);
  await assertZoneIsManaged();
  const now = await copies();
  assert.equal(now.length, 1);
  assert.notDeepEqual(now, former);
});

step("the new database's copy survives the loss of the volume", async () => {
  const { instanceId } = await status();
  const { id: VolumeId } = (await sandboxCall('inventory')).find(
    ({ kind, tags }) => kind === 'volume' && 'zonewright:control-plane' in tags,
  );
  await terminate(instanceId);
  await ec2.deleteVolume({ VolumeId });
  assert.deepEqual((await alice.json('zonewright control-plane up --yes')).next, []);
  assert.match(await alice.run('zonewright control-plane logs'), /restored Temporal's database/);
  await assertZoneIsManaged();
});
