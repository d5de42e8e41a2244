/** The spot watch with its real queries against the sandbox's AWS. The border and the operations only record their calls. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  RunInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { Worker } from '@temporalio/worker';
import { instanceQueries, machineQueries } from '../../activities/machine/machine-queries.ts';
import { spotQueries } from '../../activities/machine/spot-queries.ts';
import { operations } from '../../domain/operations.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { SimulatedInstanceMetadataSource } from '../../sandbox/aws/ec2/metadata-source.ts';
import { buildMetadataTree, resolveMetadataPath } from '../../sandbox/machines/metadata/tree.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { activeZone } from './decisions/zones.ts';
import { AwsProxyControl } from '../faults/harness/aws-proxy-control.ts';
import { startAwsProxy } from '../sandbox/aws-proxy-fixture.ts';
import { until } from '../waiting.ts';
import { toyBundle } from './toy-bundle.ts';
import { realServer } from './toy-runtime.ts';
import { inActivity } from '../activities/run-handler.ts';
import { setTimeout as sleep } from 'node:timers/promises';

const { manifest } = activeZone({ workers: [{ instanceType: 't3.medium', count: 5, spot: true }] });
const { zone } = manifest;
const settings = { bucket: 'store', pollMs: 100 };
const over = Promise.withResolvers();
const instances = [];
let front, env, working, watch, calls, joining, isBlocked;
let saved = Promise.resolve();

/** Writes in order, as under the zone lock. An older manifest that arrived last would bring a removed node back. */
function save() {
  const put = new PutObjectCommand({
    Bucket: 'store',
    Key: manifestKey(zone),
    Body: JSON.stringify(manifest),
  });
  saved = saved.then(() => front.s3.send(put));
  return saved;
}

const idOf = (slot) => instances[slot].InstanceId;
const slotOf = ({ instanceId }) => instances.findIndex(({ InstanceId }) => InstanceId === instanceId);
const interrupt = (slots, seconds) =>
  new AwsProxyControl({ awsEndpoint: front.url }).interrupt(slots.map(idOf), seconds);
const called = (...wanted) =>
  until(wanted.join(), 40, async () => wanted.every((one) => calls.includes(one)), 50);
const start = (type, input) =>
  env.client.workflow.start(type, { taskQueue: TASK_QUEUES.aws, workflowId: type, args: [input] });

const border = {
  'node.look': (node) => sleep(slotOf(node) === 1 ? 1_000 : 0, { uid: 'uid' }),
  'node-cordon.create': async ({ plan }) => calls.push(`cordon ${slotOf(plan)}`),
  'node-out-of-service.create': async ({ plan }) => calls.push(`out of service ${slotOf(plan)}`),
  'node.drain': async (drain) => {
    calls.push(`${drain.skipBudgets ? 'force' : 'drain'} ${slotOf(drain)}`);
    assert.ok(!isBlocked || drain.skipBudgets);
    return { state: 'empty' };
  },
};

const children = {
  async join(input) {
    calls.push(`join ${operations.NodeJoin.input.parse(input).interrupted.map(slotOf).join()}`);
    return joining(input);
  },
  async remove(input) {
    manifest.made = manifest.made.filter(({ step }) => !step.startsWith(`machines/${input.machine}/`));
    await save();
    calls.push(`remove ${slotOf(operations.NodeRemove.input.parse(input))}`);
  },
};

async function launchNodes({ ec2, s3, sourceImageId: ImageId }) {
  const { VpcId } = (await ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/23' }))).Vpc;
  const subnet = { VpcId, CidrBlock: '172.16.0.0/26', AvailabilityZone: 'us-east-1a' };
  const { SubnetId } = (await ec2.send(new CreateSubnetCommand(subnet))).Subnet;
  const launch = {
    ImageId,
    SubnetId,
    InstanceType: 't3.micro',
    MinCount: 1,
    MaxCount: 1,
    InstanceMarketOptions: { MarketType: 'spot' },
  };
  for (const slot of [0, 1, 2, 3, 4]) {
    instances.push((await ec2.send(new RunInstancesCommand(launch))).Instances[0]);
    manifest.made.find(({ step }) => step === `machines/worker-${slot}/instance`).ref.id = idOf(slot);
  }
  await s3.send(new CreateBucketCommand({ Bucket: 'store' }));
  await save();
}

before(async () => {
  [front, env] = await Promise.all([startAwsProxy(), realServer()]);
  await launchNodes(front);
  const workflowBundle = await toyBundle('test/workflows/toys-spot.ts');
  const version = workflowBundleVersion(workflowBundle);
  const connection = env.nativeConnection;
  const activities = {
    ...spotQueries(front, settings),
    ...instanceQueries(front, settings),
    ...children,
    'services.withoutSurge': async () => [],
  };
  const workers = await Promise.all([
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.aws,
      workflowBundle,
      activities,
      workerDeploymentOptions: pinnedDeploymentOptions(version),
    }),
    Worker.create({ connection, taskQueue: zoneQueue(zone), activities: border }),
  ]);
  working = Promise.all(workers.map((worker) => worker.runUntil(over.promise)));
  await registerTemporalWorkerVersion(env.client, version);
  watch = await start('SpotWatch', { zone });
});
beforeEach(() => {
  [calls, joining, isBlocked] = [[], async () => {}, false];
});
after(async () => {
  over.resolve();
  await working;
  await Promise.all([env.teardown(), front[Symbol.asyncDispose]()]);
});

test('a node without a notice is left alone, even if a user has terminated it', async () => {
  await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [idOf(4)] }));
  await (await start('SpotInterruption', { zone, instanceIds: [idOf(0), idOf(4)] })).result();
  assert.deepEqual(calls, []);
});

test('nodes drain while their join waits, and are replaced separately after it fails', async () => {
  const first = Promise.withResolvers();
  joining = () => first.promise;
  await interrupt([0, 1]);
  await called('drain 0', 'drain 1', 'join 0,1');
  assert.ok(calls.indexOf('cordon 1') < calls.indexOf('drain 0'));
  const inputs = [];
  // The first of the separate joins finds no capacity.
  joining = async ({ interrupted }) => ({ notReplaced: inputs.push(...interrupted) === 1 ? [idOf(0)] : [] });
  first.reject(new Error('no capacity'));
  await called('remove 0', 'remove 1');
  assert.deepEqual(calls.slice(5), ['join 0', 'join 1', 'remove 1', 'join 0', 'remove 0']);
  assert.partialDeepStrictEqual(inputs[0], { instanceType: 't3.micro', hasNoVolumes: true });
});

test('the instance metadata has the notice, and nothing before it', async () => {
  const notice = async ({ VpcId, PrivateIpAddress }) => {
    const facts = await new SimulatedInstanceMetadataSource(front.front.world).facts(VpcId, PrivateIpAddress);
    return resolveMetadataPath(buildMetadataTree(facts), 'meta-data/spot/instance-action');
  };
  assert.match(await notice(instances[0]), /^\{"action":"terminate","time":"[\d-]+T[\d:]+Z"\}$/);
  assert.equal(await notice(instances[2]), undefined);
});

test('a disruption budget holds only until shortly before the termination', async () => {
  isBlocked = true;
  await interrupt([2], 58);
  await called('remove 2');
  assert.deepEqual(
    [...new Set(calls)].filter((one) => one !== 'join 2'),
    ['cordon 2', 'drain 2', 'force 2', 'remove 2'],
  );
});

test('a node that is reclaimed without notice is replaced, and not by the zone watch too', async () => {
  await interrupt([3], 0);
  await called('join 3');
  const { off } = await inActivity(() =>
    machineQueries(front, settings)['machines.watch']({ ...settings, zone, limitMs: 0 }),
  );
  assert.deepEqual(
    off.map(slotOf).filter((slot) => slot >= 0),
    [4],
  );
  await called('remove 3');
  assert.deepEqual(calls.slice(2), ['out of service 3', 'remove 3']);
});

test('the watch ends with its zone', async () => {
  manifest.state = 'destroying';
  await save();
  await watch.result();
});
