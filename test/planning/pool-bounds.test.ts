/** The plans of zones with a pool that scales, in an emulated account. */
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  RunInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { ScheduleNotFoundError } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { writeObjectText } from '../../connections/zone-store.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { UNLIMITED_QUOTA } from '../../sandbox/aws/proxy/profiles.ts';
import { startCloud } from '../activities/emulator.ts';
import { backupDocuments } from '../domain/recovery-fixture.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { activeZone, joinNodes } from '../workflows/decisions/zones.ts';
import { startRefusingResolver, startResettingServer } from './refusing-servers.ts';

const { bucket } = zoneFacts();
const POOL = { instanceType: 't3.medium', min: 1, max: 6 };
const [dns, address] = await Promise.all([startRefusingResolver(), startResettingServer()]);
let cloud, sources, imageId, manifest;

const put = (key, document) => writeObjectText(cloud.clients, bucket, key, JSON.stringify(document));
const keys = (pool = {}) => ({ image: { id: imageId }, workers: [{ ...POOL, ...pool }] });
const create = (pool?) =>
  planOperation(sources, 'CreateZone', { spec: zoneSpec({ ...keys(pool), zone: 5 }) });
const update = (pool?) =>
  planOperation({ ...sources, temporal: () => Promise.reject(new Error('down')) }, 'UpdateZone', {
    spec: zoneSpec(keys(pool)),
  });

/** zone03 had three worker nodes at its backup, and has four now. */
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  imageId = cloud.front.sourceImageId;
  const context = {
    name: 'cloud',
    temporal: { address, namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    dns,
  };
  const client = {
    options: {},
    withAbortSignal: (_, call) => call(),
    workflow: {
      start: async () => ({
        result: async () => ({ volumes: 0, loadBalancers: 0, count: 0, first: [], kinds: {} }),
      }),
    },
    schedule: {
      list: () => [],
      getHandle: (id) => ({ describe: () => Promise.reject(new ScheduleNotFoundError('none', id)) }),
    },
    workflowService: { deleteWorkflowExecution: async () => undefined },
  };
  sources = { context, temporal: async () => client };
  const world = joinNodes(activeZone(keys(), { imageId, environmentHostedZoneId: undefined }), 0, 0);
  for (const [key, document] of Object.entries(backupDocuments(world.manifest, {}, 'null')))
    await put(key, document);
  ({ manifest } = joinNodes(world, 0));
  await put(manifestKey('zone03'), manifest);
});
after(() => cloud.stop());

function assertShowsRange({ plan }, size, max = 6) {
  assert.ok(plan.includes(`workers[0]: ${size} × t3.medium, scales from 1 to ${max}`), plan);
  assert.match(plan, /from about \$\d+ to \$\d+ a month\n.*approves scaling up to the maximum/);
}

test('a new zone starts at the minimum, an upgrade at the live size, and a recovery at that of the backup', async () => {
  assertShowsRange(await create(), 1);
  const upgrade = await planOperation(sources, 'UpgradeZone', { zone: 'zone03', image: imageId });
  const spec = zoneSpec({ ...keys(), zone: 5 });
  const recovery = await planOperation(sources, 'RecoverZone', { spec, fromBackup: 'zone03' });
  assertShowsRange(upgrade, 4);
  assertShowsRange(recovery, 3);
  assert.deepEqual(
    [upgrade, recovery].map(({ input }) => input.spec.workers[0].count),
    [4, 3],
  );
});

test('a drill has the size of the backup, and no bounds', async () => {
  const { document } = await planOperation(sources, 'RecoveryDrill', { zone: 'zone03' });
  assert.deepEqual(document.spec.workers, [{ instanceType: 't3.medium', count: 3, labels: {}, groups: [] }]);
});

test('new bounds are a change to approve, and a new count is not', async () => {
  assert.ok((await update({ count: 2 })).already);
  const request = await update({ max: 9 });
  assert.equal(request.already, undefined);
  assert.match(request.plan, /^workers\[0\]\.max: 6 → 9$/m);
  assertShowsRange(request, 4, 9);
});

async function limit(t, name, value) {
  await cloud.front.raiseQuotas({ [name]: value });
  t.after(() => cloud.front.raiseQuotas({ [name]: UNLIMITED_QUOTA }));
}

test('refuses a maximum beyond the quota of routes', async (t) => {
  // Two routes are not those of nodes.
  await limit(t, 'routes', 10);
  for (const plan of [create, update, (pool) => update({ ...pool, instanceType: 'm6i.large' })]) {
    await plan({ max: 8 });
    await assert.rejects(plan({ max: 9 }), /"workers\[0\].max" is 9.*quota of routes.*at least 11/s);
  }
});

test('refuses a maximum beyond the quota of vCPUs, without counting the zone that an upgrade replaces', async (t) => {
  // The border, the director and each of six worker nodes have two.
  await limit(t, 'vCpus', 16);
  await create();
  const { ec2 } = cloud.clients;
  const CidrBlock = '192.168.0.0/24';
  const { VpcId } = (await ec2.send(new CreateVpcCommand({ CidrBlock }))).Vpc;
  const { SubnetId } = (await ec2.send(new CreateSubnetCommand({ VpcId, CidrBlock }))).Subnet;
  const launch = { SubnetId, ImageId: imageId, InstanceType: 't3.medium', MinCount: 1, MaxCount: 1 };
  const id = (await ec2.send(new RunInstancesCommand(launch))).Instances[0].InstanceId;
  t.after(() => ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] })));
  await assert.rejects(create(), /max" is 6.*quota of vCPUs.*at least 18/s);
  manifest.made.find(({ step }) => step === 'machines/worker-0/instance').ref.id = id;
  await put(manifestKey('zone03'), manifest);
  await planOperation(sources, 'UpgradeZone', { zone: 'zone03', image: imageId });
});

const createWith = (pool) =>
  planOperation(sources, 'CreateZone', {
    spec: zoneSpec({ ...keys(), zone: 5, workers: [POOL, { min: 0, max: 2, ...pool }] }),
  });

// The codes and the numbers of vCPUs are those of EC2's documentation.
for (const [instanceType, vCpus, onDemand, spot] of [
  ['g4dn.xlarge', 4, 'L-DB2E81BA', 'L-3819A6DF'],
  ['p5.4xlarge', 16, 'L-417A185B', 'L-7212CCBC'],
  ['inf1.xlarge', 4, 'L-1945791B', 'L-B5D1601B'],
  ['x1e.xlarge', 4, 'L-7295265B', 'L-E3A00192'],
]) {
  test(`counts a pool of ${instanceType} against the quotas of its own family`, async (t) => {
    const refusal = (code) => new RegExp(`"workers\\[1\\].max" is 2.*at least ${2 * vCpus}.*${code}`, 's');
    await limit(t, 'vCpus', 16);
    await limit(t, 'otherVCpus', vCpus);
    await limit(t, 'otherSpotVCpus', vCpus);
    await createWith({ instanceType, max: 1 });
    await assert.rejects(createWith({ instanceType }), refusal(onDemand));
    await createWith({ instanceType, spot: true });
    await assert.rejects(createWith({ instanceType, spot: { onDemandFallback: false } }), refusal(spot));
  });
}

test('accepts a pool that can fall back on a type with another quota', async (t) => {
  await limit(t, 'otherVCpus', 0);
  await assert.rejects(
    createWith({ instanceType: 'x1e.xlarge', instanceTypes: ['x1e.2xlarge'] }),
    /quota of vCPUs/,
  );
  await createWith({ instanceType: 'x1e.xlarge', instanceTypes: ['r5.4xlarge'] });
});

test('refuses a pool whose nodes fit into none of its two quotas', async (t) => {
  // g4dn.xlarge and x1e.xlarge have 4 vCPUs each, so each quota has room for one node.
  await limit(t, 'otherVCpus', 6);
  const pool = { instanceType: 'g4dn.xlarge', instanceTypes: ['x1e.xlarge'] };
  await createWith({ ...pool, max: 2 });
  // x1e.2xlarge has 8 vCPUs, so a launch goes on to the smaller type.
  await createWith({ ...pool, instanceTypes: ['x1e.2xlarge', 'x1e.xlarge'], max: 2 });
  await assert.rejects(createWith({ ...pool, max: 3 }), /"workers\[1\].max" is 3.*at least 8.*L-DB2E81BA/s);
});

test('refuses a maximum beyond the default quota of 50 TiB of gp3 volumes', async () => {
  await create({ max: 49, rootVolume: { sizeGib: 1024 } });
  await assert.rejects(
    create({ max: 50, rootVolume: { sizeGib: 1024 } }),
    /TiB of gp3 volumes.*at least 51/s,
  );
});

test('an update checks the type of a pool without nodes', async () => {
  const spec = zoneSpec({ ...keys(), workers: [POOL, { instanceType: 'm99.large', min: 0, max: 1 }] });
  await assert.rejects(
    planOperation(sources, 'UpdateZone', { spec }),
    /workers\[1\].instanceType.*this region offers/s,
  );
});
