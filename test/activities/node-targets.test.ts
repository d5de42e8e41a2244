/** What a drain learns from AWS about a node in a Service's load balancer, with the policy of the `aws` worker. */
import {
  CreateListenerCommand,
  CreateLoadBalancerCommand,
  CreateTargetGroupCommand,
  DeregisterTargetsCommand,
  ModifyTargetGroupAttributesCommand,
  RegisterTargetsCommand,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import { targetQueries } from '../../activities/node/target-queries.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { ACCOUNT, ADMIN, QUICK, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, inActivity, retryActivity, uniqueOwner } from './run-handler.ts';

suite("a node in a Service's load balancer", () => {
  let cloud: Cloud;
  const roles: Record<string, WorkerAwsClients> = {};
  let dnsName = '';
  let TargetGroupArn = '';
  const targets = (Id: string) => ({ TargetGroupArn, Targets: [{ Id, Port: 30_080 }] });
  const check = (instanceId: string, more = {}, role = 'aws') =>
    inActivity(() =>
      targetQueries(roles[role]!, { pollMs: 10 })['node.targets']({
        instanceId,
        dnsNames: [dnsName],
        deregistrationMs: Number.MAX_SAFE_INTEGER,
        ...more,
      }),
    );

  before(async () => {
    cloud = await startCloud();
    const place = { region: REGION, accountId: ACCOUNT, bucket: await cloud.bucket('store') };
    const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
    await createIamRolesForTemporalWorkers(own, place);
    for (const role of ['aws', 'keeper'] as const) {
      const aws = { ...own, roles: workerRoleArns(place) };
      roles[role] = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
    }
    const handlers = createAwsHandlers(cloud.clients, place);
    const create = async (kind: keyof typeof handlers, plan: object) =>
      (
        await handlerRunner(kind, handlers[kind] as never).create({
          owner: uniqueOwner(kind),
          plan: plan as never,
        })
      ).id;
    const cidr = '172.16.0.0/26';
    const vpcId = await create('vpc', { cidr });
    await create('internet-gateway', { vpcId });
    const Subnets = [await create('subnet', { vpcId, cidr, availabilityZone: cloud.zoneA })];
    // These are the calls of the cloud controller.
    const { elb } = cloud.clients;
    const { LoadBalancers } = await elb.send(
      new CreateLoadBalancerCommand({ Name: 'a1b2', Type: 'network', Subnets }),
    );
    const { LoadBalancerArn, DNSName = '' } = LoadBalancers![0]!;
    const group = {
      Name: 'k8s-web',
      VpcId: vpcId,
      Protocol: 'TCP',
      Port: 30_080,
      TargetType: 'instance',
    } as const;
    TargetGroupArn = (await elb.send(new CreateTargetGroupCommand(group))).TargetGroups![0]!.TargetGroupArn!;
    const DefaultActions = [{ Type: 'forward' as const, TargetGroupArn }];
    await elb.send(new CreateListenerCommand({ LoadBalancerArn, Protocol: 'TCP', Port: 80, DefaultActions }));
    for (const id of ['i-1', 'i-2']) await elb.send(new RegisterTargetsCommand(targets(id)));
    dnsName = DNSName;
  });
  after(async () => {
    for (const clients of Object.values(roles)) for (const one of Object.values(clients)) one.destroy();
    await cloud.stop();
  });

  test('is waited for while it is registered, until the controller is overdue', async () => {
    const message = /instance "i-1" is unhealthy in target group "k8s-web"/;
    await assert.rejects(check('i-1'), { type: 'NotYet', message });
    await assert.rejects(check('i-1', { deregistrationMs: 0 }), { type: 'GaveUp', message });
    assert.deepEqual(await check('i-3'), {});
  });

  test('is waited for until its deregistration delay has ended, even past that deadline', async () => {
    const Attributes = [{ Key: 'deregistration_delay.timeout_seconds', Value: '1200' }];
    await cloud.clients.elb.send(new ModifyTargetGroupAttributesCommand({ TargetGroupArn, Attributes }));
    const since = Date.now();
    await cloud.clients.elb.send(new DeregisterTargetsCommand(targets('i-1')));
    await assert.rejects(check('i-1', { deregistrationMs: 0 }), { type: 'NotYet', message: /is draining/ });
    // The emulator lets each of the 20 minutes take `natMs`.
    await sleep(since + 15 * QUICK.delays.natMs - Date.now());
    assert.deepEqual(await retryActivity(() => check('i-1')), {});
    assert.ok(Date.now() - since >= 20 * QUICK.delays.natMs);
    await assert.rejects(check('i-2'), { type: 'NotYet' });
  });

  test('is reported as unchecked if AWS does not list the load balancer, or the role may not ask', async () => {
    const classic = await check('i-2', { dnsNames: ['classic.test'] });
    assert.match(classic.unchecked ?? '', /no Network .* is named classic\.test/);
    const denied = await check('i-2', {}, 'keeper');
    assert.match(denied.unchecked ?? '', /aws setup.*elasticloadbalancing:DescribeLoadBalancers/);
  });
});
