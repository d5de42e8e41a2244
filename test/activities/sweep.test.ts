import { CreateTagsCommand, DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { accountQueries } from '../../activities/iam/account-queries.ts';
import { sweepMutations } from '../../activities/zone/sweep-mutations.ts';
import { sweepQueries, type SweepInput } from '../../activities/zone/sweep-queries.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createAwsHandlers, createPkiHandlers } from '../../activities/index.ts';
import { storeDocumentHandler } from '../../activities/store/document-handler.ts';
import type { Kind, PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';

suite('sweeps for leftover resources, and the account identity', () => {
  let cloud: Cloud;
  let bucket: string;

  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('zone-store');
  });
  after(() => cloud.stop());

  const settings = () => ({ ...SETTINGS, bucket, requestTimeoutMs: 1_000 });
  const all = () => ({
    ...createAwsHandlers(cloud.clients, settings()),
    ...createPkiHandlers(cloud.clients, settings()),
  });
  const run = (input: SweepInput) =>
    inActivity(() => sweepQueries(cloud.clients, all(), settings()).sweep(input));
  const remove = (input: SweepInput) =>
    inActivity(() => sweepMutations(cloud.clients, all(), settings())['sweep.remove'](input));

  test('a sweep searches only the requested kinds and scope', async () => {
    const owner = uniqueOwner('vpc');
    const handlers = createAwsHandlers(cloud.clients, { bucket });
    const created = await handlerRunner('vpc', handlers.vpc).create({
      owner,
      plan: { cidr: '172.16.30.0/23' },
    });
    const scope = { operation: owner.operation };
    const leftoverIds = async (kinds: readonly Kind[]) =>
      (await run({ scope, kinds })).left.map(({ id }) => id);
    assert.deepEqual(await leftoverIds(['subnet', 'role']), []);
    assert.deepEqual(await leftoverIds(['vpc']), [created.id]);
    assert.deepEqual((await run({ scope: { ...scope, zone: 'zone03' } })).left.length, 1);
    assert.deepEqual((await run({ scope: { ...scope, zone: 'zone04' } })).left, []);
    assert.deepEqual(await remove({ scope }), []);
  });

  test("a sweep finds all of an operation's resources and deletes them in reverse order", async () => {
    const base = uniqueOwner('base');
    const owner = (step: string): Owner => ({ ...base, step });
    const handlers = createAwsHandlers(cloud.clients, { bucket });
    const create = <K extends keyof typeof handlers & Kind>(kind: K, step: string, plan: PlanOf<K>) =>
      retryActivity((attempt) =>
        handlerRunner(kind, handlers[kind] as never).create({ owner: owner(step), plan }, { attempt }),
      ) as Promise<RefOf<K>>;
    const { id: vpcId } = await create('vpc', 'vpc', { cidr: '172.16.0.0/23' });
    await create('internet-gateway', 'igw', { vpcId });
    const availabilityZone = cloud.zoneA;
    const { id: subnetId } = await create('subnet', 'subnet', {
      vpcId,
      cidr: '172.16.0.0/26',
      availabilityZone,
    });
    await create('route-table', 'rtb', { vpcId, subnetIds: [subnetId] });
    const group = (groupName: string) =>
      create('security-group', groupName, { vpcId, groupName, description: groupName });
    const a = await group('a');
    const b = await group('b');
    const refers = (groupId: string, securityGroupId: string) =>
      create('security-group-rules', `${groupId}-rules`, {
        groupId,
        ingress: [{ protocol: '-1', peer: { securityGroupId }, description: 'each other' }],
        egress: [],
      });
    await refers(a.id, b.id);
    await refers(b.id, a.id);
    const { roleName } = await create('role', 'role', { roleName: 'swept', statements: [] });
    await create('instance-profile', 'profile', { profileName: 'swept', roleName });
    const { id: machine } = await create('instance', 'machine', {
      imageId: cloud.front.sourceImageId,
      instanceType: 't3.micro',
      subnetId,
      publicIp: false,
      securityGroupIds: [a.id],
      profileName: 'swept',
      userData: '',
      shutdownBehavior: 'stop',
      sourceDestCheck: true,
      metadataHopLimit: 1,
    });
    const { id: allocationId } = await create('elastic-ip', 'eip', {});
    await create('nat-gateway', 'nat', { subnetId, allocationId });
    const plan = { bucket, key: 'zones/zone03/claim.json', content: {} };
    const documents = handlerRunner('store-document', storeDocumentHandler(cloud.clients, { bucket }));
    await documents.create({ owner: owner('claim'), plan });

    const scope = { operation: base.operation };
    const found = await run({ scope });
    assert.deepEqual(
      found.left.map(({ kind }) => kind),
      [
        'vpc',
        'internet-gateway',
        'subnet',
        'elastic-ip',
        'nat-gateway',
        'route-table',
        'security-group',
        'security-group',
        'role',
        'instance-profile',
        'instance',
        'store-document',
      ],
    );
    assert.equal(found.left.find(({ id }) => id === machine)?.step, 'machine');
    assert.equal(found.againAfterMs, 1_000 + SETTINGS.consistencyWindowMs);
    const ofZone = await run({ scope: { zone: base.zone ?? '', environment: base.environment } });
    assert.deepEqual(ofZone.left, found.left);
    assert.deepEqual(await remove({ scope }), []);
    assert.deepEqual((await run({ scope })).left, []);
  });

  test('a sweep spares kept resources and those of other operations', async () => {
    const vpc = handlerRunner('vpc', createAwsHandlers(cloud.clients, { bucket }).vpc);
    const inputs = [1, 2, 3].map((n) => ({
      owner: uniqueOwner('vpc'),
      plan: { cidr: `172.16.${n * 2}.0/23` },
    }));
    const [first, second, third] = await Promise.all(inputs.map((input) => vpc.create(input)));
    // Retag the second VPC so that it belongs to the first one's operation.
    const Tags = [{ Key: 'zonewright:operation', Value: inputs[0]?.owner.operation ?? '' }];
    await cloud.clients.ec2.send(new CreateTagsCommand({ Resources: [second?.id ?? ''], Tags }));
    const scope = { operation: inputs[0]?.owner.operation ?? '' };
    assert.deepEqual(await remove({ scope, kept: [first?.id ?? ''] }), []);
    const { Vpcs = [] } = await cloud.clients.ec2.send(new DescribeVpcsCommand({}));
    const ids = Vpcs.map(({ VpcId }) => VpcId);
    assert.deepEqual(
      [first, second, third].map((ref) => ids.includes(ref?.id)),
      [true, false, true],
    );
  });

  test('the identity query returns the account id, and invalid credentials fail without a retry', async () => {
    const identity = (clients = cloud.clients) =>
      inActivity(() => accountQueries(clients)['account.identity']({}));
    assert.match((await identity()).accountId, /^\d{12}$/);
    const credentials = { accessKeyId: 'AKIANOBODY', secretAccessKey: 'wrong' };
    const invalidClients = createAwsClients({
      region: REGION,
      endpoint: cloud.front.url,
      credentials,
      requestTimeoutMs: 5_000,
    });
    await assert.rejects(identity(invalidClients), (error: Error & { type?: string }) => {
      assert.equal(error.type, 'CloudRefused');
      assert.match(error.message, /^Cannot get the AWS caller identity: /);
      return true;
    });
    for (const client of Object.values(invalidClients)) client.destroy();
  });
});
