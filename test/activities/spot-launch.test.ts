import { DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { createAwsHandlers } from '../../activities/index.ts';
import { chooseAvailabilityZones } from '../../planning/account/offers.ts';
import { quotaIssues, quotaNeedsOf } from '../../planning/account/quotas.ts';
import { UNLIMITED_QUOTA } from '../../sandbox/aws/proxy/profiles.ts';
import { startCloud } from './emulator.ts';
import { createWithRetries, handlerRunner, uniqueOwner } from './run-handler.ts';
import { isCapacityError } from '../../domain/failures/capacity.ts';

let cloud, instances, common;
let address = 20;

before(async () => {
  cloud = await startCloud();
  const handlers = createAwsHandlers(cloud.clients, { bucket: await cloud.bucket('store') });
  const create = async (kind, plan) =>
    (await createWithRetries(handlerRunner(kind, handlers[kind]), { owner: uniqueOwner(kind), plan })).id;
  await create('role', { roleName: 'spot', statements: [] });
  await create('instance-profile', { profileName: 'spot', roleName: 'spot' });
  const vpcId = await create('vpc', { cidr: '10.3.0.0/16' });
  await create('security-group', { vpcId, groupName: 'extra', description: 'test' });
  instances = handlerRunner('instance', handlers.instance);
  common = {
    imageId: cloud.front.sourceImageId,
    instanceType: 't3.small',
    subnetId: await create('subnet', { vpcId, availabilityZone: cloud.zoneB, cidr: '10.3.0.0/24' }),
    userData: '',
    securityGroupIds: [await create('security-group', { vpcId, groupName: 'own', description: 'test' })],
    securityGroupNames: ['extra'],
    profileName: 'spot',
    shutdownBehavior: 'stop',
  };
});
afterEach(async () => {
  await cloud.front.exhaust([]);
  await cloud.front.raiseQuotas({ vCpus: UNLIMITED_QUOTA, spotVCpus: UNLIMITED_QUOTA });
});
after(() => cloud.stop());

const step = (onDemandFallback = true) => ({
  owner: uniqueOwner('instance'),
  plan: {
    ...common,
    privateIp: `10.3.0.${address++}`,
    spot: { instanceTypes: ['t3.small', 't3.medium'], onDemandFallback },
  },
});

async function describe(id) {
  const { Reservations } = await cloud.clients.ec2.send(new DescribeInstancesCommand({ InstanceIds: [id] }));
  return Reservations[0].Instances[0];
}

/** Returns the type and market of the step's only instance, which must not count as drift. */
async function launch(input = step()) {
  const { id } = await createWithRetries(instances, input);
  assert.deepEqual(
    (await instances.describe(input)).map(({ mismatch }) => mismatch),
    [[]],
  );
  const { InstanceType, InstanceLifecycle = 'on-demand', SecurityGroups } = await describe(id);
  assert.equal(SecurityGroups.length, 2);
  return `${InstanceType} ${InstanceLifecycle}`;
}

test('tries each type on the spot market, and then on demand', async () => {
  assert.equal(await launch(), 't3.small spot');
  await cloud.front.exhaust([{ instanceType: 't3.small', market: 'spot' }]);
  assert.equal(await launch(), 't3.medium spot');
  await cloud.front.exhaust([{ market: 'spot' }]);
  assert.equal(await launch(), 't3.small on-demand');
  await assert.rejects(launch(step(false)), /InsufficientInstanceCapacity.*no Spot capacity/);
});

test('tries a reclaimed type last on the spot market', async () => {
  const replacement = ({ owner, plan } = step()) => ({ owner, plan: { ...plan, reclaimedType: 't3.small' } });
  assert.equal(await launch(replacement()), 't3.medium spot');
  await cloud.front.exhaust([{ instanceType: 't3.medium' }]);
  assert.equal(await launch(replacement()), 't3.small spot');
});

test('an on-demand pool tries its other types', async () => {
  const onDemand = ({ owner, plan } = step()) => ({
    owner,
    plan: { ...plan, spot: undefined, otherTypes: ['t3.medium'] },
  });
  assert.equal(await launch(onDemand()), 't3.small on-demand');
  await cloud.front.exhaust([{ instanceType: 't3.small' }]);
  assert.equal(await launch(onDemand()), 't3.medium on-demand');
  await cloud.front.exhaust([{ availabilityZone: cloud.zoneB }]);
  await assert.rejects(
    launch(onDemand()),
    ({ type, message }) => type === 'CloudRefused' && isCapacityError(message),
  );
});

test('a retry launches nothing more if capacity has returned and EC2 does not list the instance yet', async () => {
  await cloud.front.exhaust([{ market: 'spot' }]);
  await cloud.front.fault({
    match: { service: 'ec2', action: 'RunInstances' },
    effect: { kind: 'stale-reads', seconds: 4 },
  });
  const input = step();
  await instances.create(input);
  await cloud.front.exhaust([]);
  assert.deepEqual(await instances.describe(input), []);
  assert.equal(await launch(input), 't3.small on-demand');
  await cloud.front.clearFaults();
});

test('beyond the spot quota, both the plan and the launch need the fallback', async () => {
  const exceeded = async ({ plan }) =>
    (await quotaIssues(cloud.clients, cloud, quotaNeedsOf([{ kind: 'instance', plan }])))
      .map(({ path }) => path)
      .join();
  await cloud.front.raiseQuotas({ spotVCpus: 0 });
  assert.equal(await exceeded(step()), '');
  assert.equal(await launch(), 't3.small on-demand');
  assert.match(await exceeded(step(false)), /spot instances/);
  await assert.rejects(launch(step(false)), /MaxSpotInstanceCountExceeded.*Service Quotas/);
  await cloud.front.raiseQuotas({ vCpus: 0 });
  assert.match(await exceeded(step()), /on-demand instances/);
});

test('the plan refuses a spot type of another architecture', async () => {
  const machine = {
    path: 'workers[0].instanceType',
    instanceType: 't3.small',
    spot: { instanceTypes: ['t3.small', 't4g.small'] },
  };
  await assert.rejects(
    chooseAvailabilityZones(cloud.clients, 'zone.yaml', 'x86_64', [machine]),
    /spot.instanceTypes: "t4g.small".*architecture/,
  );
});
