/** The load balancer handler, and retagging a zone's resources. */
import { DeleteListenerCommand, DeleteLoadBalancerCommand } from '@aws-sdk/client-elastic-load-balancing-v2';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { tagMutations } from '../../activities/zone/update-mutations.ts';
import {
  LoadBalancerPorts,
  nonDrainingTargetAddresses,
} from '../../activities/cloud/aws/load-balancer-ports.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import { findLeftovers } from '../../activities/zone/sweep-queries.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { reservedBorderCidrs } from '../../domain/zone/layout/addresses.ts';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { deleteUntilGone, handlerRunner, inActivity, uniqueOwner, retryActivity } from './run-handler.ts';

const { signal } = new AbortController();

suite('the load balancer handler', () => {
  let cloud: Cloud;
  let handlers: ReturnType<typeof createAwsHandlers>;
  let plan: PlanOf<'load-balancer'>;
  const create = async (kind: keyof typeof handlers, planned: object, tags = {}) =>
    (
      await handlerRunner(kind, handlers[kind] as never).create({
        owner: uniqueOwner(kind),
        plan: planned as never,
        tags,
      })
    ).id;
  const runner = () => handlerRunner('load-balancer', handlers['load-balancer']);
  const portsOf = (arn: string) => new LoadBalancerPorts(cloud.clients.elb, arn, signal).list();
  const inventory = () => cloud.front.get('inventory') as Promise<InventoryItem[]>;
  const elbResourceNames = async () =>
    (await inventory()).filter(({ id }) => id.includes(':elasticloadbalancing:')).map(({ name }) => name);

  before(async () => {
    cloud = await startCloud();
    handlers = createAwsHandlers(cloud.clients, { bucket: await cloud.bucket('store') });
    const cidr = '172.16.0.0/26';
    const availabilityZone = cloud.zoneA;
    const vpcId = await create('vpc', { cidr });
    await create('internet-gateway', { vpcId });
    plan = {
      name: 'zw-test',
      vpcId,
      ports: [80, 443],
      targets: ['172.16.0.10', '172.16.0.11'],
      showsClients: true,
      subnetIds: [
        await create('subnet', { vpcId, cidr, availabilityZone, reserved: reservedBorderCidrs(cidr) }),
      ],
      securityGroupId: await create('security-group', { vpcId, groupName: 'test', description: 'test' }),
    };
  });
  after(() => cloud.stop());

  for (const action of [
    'CreateLoadBalancer',
    'CreateTargetGroup',
    'RegisterTargets',
    'CreateListener',
    'DeleteListener',
  ])
    test(`creates and deletes exactly one if the response to ${action} is lost`, async () => {
      const effect = { kind: 'error', code: 'InternalFailure', status: 500, when: 'after' } as const;
      await cloud.front.fault({ match: { service: 'elasticloadbalancing', action, times: 1 }, effect });
      const input = { owner: uniqueOwner(), plan };
      const ref = await retryActivity((attempt) => runner().create(input, { attempt }));
      assert.deepEqual(
        (await runner().describe(input)).map((one) => [one.ref, one.mismatch, one.lacks]),
        [[ref, [], undefined]],
      );
      assert.deepEqual(await elbResourceNames(), ['zw-test', 'zw-test-443', 'zw-test-80']);
      await deleteUntilGone(runner().delete, input);
      await runner().delete(input);
      assert.deepEqual(await elbResourceNames(), []);
    });

  test("avoids the borders' addresses, updates in place, and reports a missing listener", async () => {
    const input = { owner: uniqueOwner(), plan };
    const known = await runner().create(input);
    const networkInterface = cloud.front.network.model?.interfaces.find(
      ({ instanceId }) => instanceId === known.id,
    );
    assert.match(networkInterface?.privateIp ?? '', /\.2\d$/);
    await assert.rejects(
      runner().create({ ...input, owner: uniqueOwner() }),
      /not created by this operation/,
    );
    const next = { ...plan, ports: [80, 6379], targets: ['172.16.0.11'] };
    for (let times = 0; times < 2; times++) await runner().effect.amend?.(known, next, [plan], { signal });
    await retryActivity(() => runner().ready({ ...input, known }));
    const ports = await portsOf(known.id);
    assert.deepEqual(ports.map((one) => `${nonDrainingTargetAddresses(one).join()}:${one.port}`).toSorted(), [
      '172.16.0.11:6379',
      '172.16.0.11:80',
    ]);
    await cloud.clients.elb.send(
      new DeleteListenerCommand({ ListenerArn: ports.find(({ port }) => port === 80)?.listener }),
    );
    assert.deepEqual((await runner().describe({ ...input, plan: next }))[0]?.lacks, ['port 80']);
    await deleteUntilGone(runner().delete, input);
  });

  test('finds the target groups of an externally deleted load balancer as leftovers', async () => {
    const owner = uniqueOwner();
    const { id } = await runner().create({ owner, plan });
    const left = () =>
      findLeftovers(handlers, { scope: { operation: owner.operation }, kinds: ['load-balancer'] }, signal);
    assert.equal((await left()).length, 1);
    await cloud.clients.elb.send(new DeleteLoadBalancerCommand({ LoadBalancerArn: id }));
    for (const { leftover } of await left())
      await runner().effect.remove(leftover.ref as never, undefined, { signal });
    assert.deepEqual(await elbResourceNames(), []);
  });

  test("retags it with the zone's other resources and keeps the ownership tags", async () => {
    const tags = { team: 'a', old: 'yes', third: '3', fourth: '4' };
    await create('load-balancer', plan, tags);
    await create('role', { roleName: 'test', statements: [] }, tags);
    await create('instance-profile', { profileName: 'test', roleName: 'test' }, tags);
    await create(
      'hosted-zone',
      { domain: 'zone.local', vpc: { id: plan.vpcId, region: cloud.aws.region } },
      tags,
    );
    const own = async () => (await inventory()).filter((item) => item.tags['zonewright:zone'] === 'zone03');
    assert.equal((await own()).filter((item) => item.tags['team'] === 'a').length, 6);
    for (const changes of [{ team: 'b' }, { old: null }])
      await inActivity(() =>
        tagMutations(cloud.clients, handlers)['zone.tagged']({
          zone: 'zone03',
          environment: 'prod.example.com',
          tags: changes,
        }),
      );
    assert.deepEqual(
      (await own()).map((item) => `${item.tags['team']} ${item.tags['old']}`),
      Array(10).fill('b undefined'),
    );
  });
});
