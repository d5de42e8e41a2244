/** Plans and network resources of zones and bakes in an existing VPC, with the permissions of the `aws` worker. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import * as EC2 from '@aws-sdk/client-ec2';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import { findLeftovers } from '../../activities/zone/sweep-queries.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { BAKE_TAG, HARDENING_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { dependencyLayers, resolveOutputs, type PlannedStep } from '../../domain/plan.ts';
import { bakeInfrastructureSteps } from '../../domain/plans/image/bake.ts';
import { planProbeBeforeZone } from '../../domain/plans/zone/proxy-probe.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { placementForZone } from '../../planning/images/bake-network.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { prepareCreateZoneFromSpec, recheck } from '../../planning/requests/create-zone.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { assertZoneFitsVpc } from '../../planning/zones/existing-vpc.ts';
import {
  createIamRolesForTemporalWorkers,
  setAllowedNetworks,
  workerRoleArns,
} from '../../sandbox/worker-roles.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { deleteUntilGone, handlerRunner, SETTINGS, uniqueOwner } from '../activities/run-handler.ts';
import { createTeamVpc, describeVpc, type TeamVpc } from '../activities/team-vpc.ts';
import { planOf, zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { until } from '../waiting.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const bucket = 'existing-vpc-store';
const place = { region: REGION, accountId: ACCOUNT, bucket };
const folder = mkdtempSync(join(tmpdir(), 'zonewright-vpc-'));
let cloud: Cloud;
let ec2: EC2.EC2Client;
let worker: WorkerAwsClients;
let sources: RequestDependencies;
let team: TeamVpc;

function tagImage(release: string): Promise<unknown> {
  const tags = { [BAKE_TAG]: 'id', [RELEASE_TAG]: release, [HARDENING_TAG]: 'true' };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  return ec2.send(new EC2.CreateTagsCommand({ Resources: [cloud.front.sourceImageId], Tags }));
}

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  ({ ec2 } = cloud.clients);
  await tagImage(ZONEWRIGHT_VERSION);
  team = await createTeamVpc(ec2);
  await createIamRolesForTemporalWorkers(cloud.aws, place);
  await setAllowedNetworks(cloud.aws, place, [`in:${team.vpc.id}`]);
  const context = {
    name: 'cloud',
    temporal: { address: `127.0.0.1:${await findFreeLocalPort()}`, namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN, roles: workerRoleArns(place) },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  worker = createAwsClients({ ...awsConnectionOf(context, 'aws'), requestTimeoutMs: 60_000 });
  sources = {
    context,
    temporal: () => Promise.reject(new Error('no Temporal server')),
    tool: Object.assign(() => assert.fail('no tool is needed'), { names: [] }),
    progress: () => undefined,
  };
});
after(async () => {
  rmSync(folder, { recursive: true });
  for (const client of Object.values(worker ?? {})) client.destroy();
  await cloud.stop();
});

const specWith = (vpc = {}, network = {}, more = {}): ZoneSpec =>
  zoneSpec({
    network: { cidr: '10.20.8.0/23', vpc: { ...team.vpc, ...vpc }, ...network },
    image: { id: cloud.front.sourceImageId },
    dns: { public: false },
    ...more,
  });
const plan = (spec: ZoneSpec, predecessor?) =>
  prepareCreateZoneFromSpec(sources, { spec }, 'zone.yaml', predecessor);
const check = (spec: ZoneSpec) => assertZoneFitsVpc(worker, spec, 'zone.yaml');
const handlers = () => createAwsHandlers(worker, { ...SETTINGS, bucket });

/** Creates the network resources among the steps, and returns a function that deletes them. */
async function createNetwork(steps: readonly PlannedStep[]): Promise<() => Promise<void>> {
  const refs = new Map();
  const undos = [];
  for (const one of dependencyLayers(steps.filter(({ step }) => step.includes('network/'))).flat()) {
    const runner = handlerRunner(one.kind, handlers()[one.kind]);
    const input = { owner: uniqueOwner(one.step), plan: resolveOutputs(one.plan, refs) };
    const known = await runner.create(input);
    await until(`${one.step} to be ready`, 60, () => runner.ready({ ...input, known }).then(() => true));
    refs.set(one.step, known);
    undos.unshift(() => deleteUntilGone(runner.delete, { ...input, known }));
  }
  return async () => {
    for (const undo of undos) await undo();
  };
}

async function defaultRouteOf(cidr: string): Promise<string> {
  const { SubnetId } = (await ec2.send(new EC2.DescribeSubnetsCommand({}))).Subnets.find(
    ({ CidrBlock }) => CidrBlock === cidr,
  );
  const { RouteTables } = await ec2.send(new EC2.DescribeRouteTablesCommand({}));
  const { Routes } = RouteTables.find(({ Associations }) =>
    Associations.some((one) => one.SubnetId === SubnetId),
  );
  const route = Routes.find(({ DestinationCidrBlock }) => DestinationCidrBlock === '0.0.0.0/0');
  return route.NatGatewayId ?? route.TransitGatewayId ?? route.GatewayId;
}

test('the zone file refuses settings that cannot work in an existing VPC', () => {
  const peering = { cidr: '10.30.0.0/16', peerVpc: 'vpc-11111111', peerRouteTables: ['rtb-11111111'] };
  for (const [changes, problem] of [
    [[{}, { cidr: undefined }], /network.cidr.*a free range of vpc-/],
    [[{ spareCidr: '10.20.8.0/23' }], /spareCidr.*other than the zone's own/],
    [[{ spareCidr: '10.20.16.0/20' }], /spareCidr.*a \/23/],
    [[{ outbound: 'igw-11111111' }], /outbound.*NAT gateway, transit gateway/],
    [[{ outbound: ['nat-11111111'] }], /outbound.*each of the 3/],
    [[{}, { nat: 'none' }], /network.nat.*already says/],
    [[{}, { routes: [peering] }], /peerVpc.*would change that VPC/],
    [[{}, {}, { dns: { privateZone: true } }], /privateZone.*the whole VPC/],
    [[{}, {}, { hosts: { cidr: '192.168.0.0/24' } }], /hosts.*does not own/],
  ])
    assert.throws(() => specWith(...changes), problem);
});

test('the plan names the VPC, and counts no VPC or NAT gateway in its quotas and costs', async () => {
  const { plan: text, document } = await plan(specWith({}, {}, { tags: { team: 'shop' } }));
  const { id, internetGateway, outbound } = team.vpc;
  assert.match(text, new RegExp(`10.20.8.0/23 of the existing ${id}.*${internetGateway}.*${outbound}`));
  assert.match(text, /AWS tags: team=shop/);
  assert.doesNotMatch(JSON.stringify([document.costs, document.quotas]), /NAT|VPCs/);
});

test('the plan refuses ranges and gateways that do not fit the VPC', async () => {
  const kubernetes = (ranges: object) => ({ kubernetes: { ...zoneSpec().kubernetes, ...ranges } });
  for (const [spec, problem] of [
    [specWith({ id: 'vpc-00000000' }), /zone.yaml[^]*network.vpc.id.*in us-east-1/],
    [specWith({}, { cidr: '10.20.0.0/23' }), /network.cidr.*subnet-\w+ has 10.20.[01].0\/24/],
    [specWith({}, { cidr: '10.21.0.0/23' }), /network.cidr.*which has 10.20.0.0\/16/],
    [specWith({ spareCidr: '10.20.0.0/23' }), /spareCidr.*a free range/],
    [specWith({}, {}, kubernetes({ podCidr: '10.20.128.0/17' })), /podCidr.*overlap 10.20.0.0\/16/],
    [specWith({}, {}, kubernetes({ serviceCidr: '10.20.64.0/24' })), /serviceCidr.*overlap 10.20.0.0\/16/],
    [specWith({ internetGateway: 'igw-00000000' }), new RegExp(`which has ${team.vpc.internetGateway}`)],
    [specWith({ outbound: 'nat-00000000' }), new RegExp(`which has ${team.vpc.outbound}`)],
    [specWith({ outbound: 'eni-00000000' }), /an attached network interface/],
    [specWith({ outbound: 'tgw-00000000' }), /is already attached to/],
    [specWith({}, { routes: [{ cidr: '10.20.1.0/24', transitGateway: 'tgw-00000000' }] }), /needs no route/],
  ]) {
    await assert.rejects(plan(spec), problem);
    await assert.rejects(check(spec), problem);
  }
});

test('the plan refuses a VPC without DNS support', async (t) => {
  const set = (Value: boolean) =>
    ec2.send(new EC2.ModifyVpcAttributeCommand({ VpcId: team.vpc.id, EnableDnsSupport: { Value } }));
  t.after(() => set(true));
  await set(false);
  await assert.rejects(plan(specWith()), /a VPC with DNS support/);
});

test('the worker cannot build in a VPC that it may only peer with, and the plan says so', async (t) => {
  t.after(() => setAllowedNetworks(cloud.aws, place, [`in:${team.vpc.id}`]));
  await setAllowedNetworks(cloud.aws, place, [team.vpc.id]);
  await assert.rejects(plan(specWith()), new RegExp(`aws setup --allow in:${team.vpc.id}"`));
  await assert.rejects(
    createNetwork(planProbeBeforeZone(specWith(), zoneFacts(), () => '').steps),
    /UnauthorizedOperation/,
  );
});

test('two zones share the VPC, a sweep finds nothing of its owner, and it ends as it began', async () => {
  const { TransitGatewayId: transitGateway } = (await ec2.send(new EC2.CreateTransitGatewayCommand({})))
    .TransitGateway;
  const attachment = {
    TransitGatewayId: transitGateway,
    VpcId: team.vpc.id,
    SubnetIds: [team.privateSubnet],
  };
  await ec2.send(new EC2.CreateTransitGatewayVpcAttachmentCommand(attachment));
  await assert.rejects(
    check(specWith({ outbound: transitGateway })),
    /has no subnet in us-east-1a, us-east-1c/,
  );
  const found = await describeVpc(ec2, team.vpc.id);
  const { outbound: nat, internetGateway } = team.vpc;
  const securityGroups = { db: { egress: [{ cidr: '10.20.1.0/24', port: 5432 }] } };
  const first = specWith({ outbound: [nat, transitGateway, nat] }, { securityGroups, acl: {} });
  const second = specWith(
    { outbound: undefined, spareCidr: '10.20.8.0/23' },
    { securityGroups, cidr: '10.20.10.0/23' },
    { zone: 4 },
  );
  await check(first);
  const removeFirst = await createNetwork(planOf(first).steps);
  await assert.rejects(
    recheck(sources, { zone: 'zone15', spec: first, facts: { drill: {} } }),
    /a free range.* of zone03 has/,
  );
  await check(second);
  const removeSecond = await createNetwork(planOf(second).steps);
  const targets = await Promise.all(['10.20.8.0/26', '10.20.8.192/26', '10.20.9.0/26'].map(defaultRouteOf));
  assert.deepEqual(targets, [internetGateway, nat, transitGateway]);
  assert.match(await defaultRouteOf('10.20.11.0/26'), new RegExp(`^(?!${nat})nat-`));
  const scope = { zone: 'zone03', environment: 'prod.example.com' };
  const kinds = [
    'vpc',
    'internet-gateway',
    'nat-gateway',
    'subnet',
    'route-table',
    'security-group',
    'network-acl',
    'transit-attachment',
  ];
  const swept = await findLeftovers(handlers(), { scope, kinds }, new AbortController().signal);
  assert.equal(swept.filter(({ kind }) => kind === 'subnet').length, 12);
  for (const { leftover } of swept) assert.ok(!JSON.stringify(found).includes(leftover.id), leftover.id);
  await removeFirst();
  await removeSecond();
  assert.deepEqual(await describeVpc(ec2, team.vpc.id), found);
});

test('a route through a transit gateway creates no attachment', () => {
  const { steps } = planOf(
    specWith({}, { routes: [{ cidr: '10.0.0.0/8', transitGateway: 'tgw-11111111' }] }),
  );
  const kinds = steps.filter((step) => JSON.stringify(step).includes('tgw-')).map(({ kind }) => kind);
  assert.deepEqual(kinds, ['route', 'route', 'route']);
});

test("bakes and the probe take separate parts of the zone's range, and only the probe is public", async (t) => {
  const placeBake = () =>
    placementForZone(specWith(), 'zone.yaml').networkFor(worker, 'us-east-1a', 'bake-1');
  const where = {
    ...place,
    availabilityZone: 'us-east-1a',
    access: { read: [], write: [] },
    network: await placeBake(),
  };
  t.after(await createNetwork(bakeInfrastructureSteps(where, 'bake')));
  assert.equal(await defaultRouteOf('10.20.9.192/28'), team.vpc.outbound);
  assert.equal((await placeBake()).cidr, '10.20.9.208/28');
  await check(specWith());
  const { steps } = planProbeBeforeZone(specWith(), zoneFacts(), () => '');
  t.after(await createNetwork(steps));
  assert.equal(await defaultRouteOf('10.20.9.176/28'), team.vpc.internetGateway);
  assert.equal(steps.at(-1).plan.publicIp, true);
});

test('"image bake" checks the subnet that the user names', async () => {
  writeFileSync(
    join(folder, 'recipe.yaml'),
    'name: plain\narchitecture: x86_64\ninstanceType: t3.small\ntest:\n  commands: [{ run: "true" }]\n',
  );
  const network = { vpc: team.vpc.id, cidr: '10.20.4.0/28', outbound: team.vpc.outbound };
  const bake = (changes = {}) =>
    planOperation(sources, 'BakeAmi', {
      recipe: folder,
      source: cloud.front.sourceImageId,
      ...network,
      ...changes,
    });
  assert.deepEqual((await bake()).input.network, network);
  await assert.rejects(bake({ outbound: undefined }), /outbound/);
  await assert.rejects(bake({ outbound: 'nat-00000000' }), /an available NAT gateway/);
  await assert.rejects(bake({ cidr: '10.20.1.0/28' }), /a free range/);
});

test('a zone that is recovered or upgraded outside the VPC is told so', async () => {
  const { plan: text } = await plan(
    specWith({}, { vpc: undefined }, { zone: 4 }),
    activeZone(specWith()).manifest,
  );
  assert.match(text, /zone03 is in vpc-\w+, but the new zone is not/);
});

test('an update changes only the spare range', async () => {
  const { manifest } = activeZone(specWith(), { imageId: cloud.front.sourceImageId });
  await writeObjectText(cloud.clients, bucket, manifestKey('zone03'), JSON.stringify(manifest));
  const update = (vpc: object) => planOperation(sources, 'UpdateZone', { spec: specWith(vpc) });
  assert.match(
    (await update({ spareCidr: '10.20.10.0/23' })).plan,
    /only its stored settings change\n.*spareCidr/,
  );
  await assert.rejects(update({ spareCidr: '10.20.0.0/23' }), /a free range/);
  await assert.rejects(update({ outbound: 'nat-11111111' }), /network.vpc.outbound.*zone upgrade/);
});
