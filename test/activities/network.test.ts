import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  AuthorizeSecurityGroupIngressCommand,
  CreateNetworkInterfaceCommand,
  CreateSecurityGroupCommand,
  CreateSubnetCommand,
  CreateVpcCommand,
  DeleteNetworkInterfaceCommand,
  DeleteTagsCommand,
  DescribeInternetGatewaysCommand,
  DescribeRouteTablesCommand,
  DescribeSecurityGroupsCommand,
  DescribeVpcAttributeCommand,
  DescribeVpcsCommand,
  RunInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { MockActivityEnvironment } from '@temporalio/testing';
import { tagSpecificationsFor } from '../../activities/cloud/aws/tags.ts';
import { elasticIpHandler } from '../../activities/network/address-handlers.ts';
import { networkAclHandler } from '../../activities/network/network-acl-handler.ts';
import {
  natGatewayHandler,
  routeHandler,
  routeTableHandler,
} from '../../activities/network/routing-handlers.ts';
import {
  securityGroupHandler,
  securityGroupRulesHandler,
} from '../../activities/network/security-group-handlers.ts';
import {
  internetGatewayHandler,
  s3EndpointHandler,
  subnetHandler,
  vpcHandler,
} from '../../activities/network/vpc-handlers.ts';
import { stepIdempotencyToken } from '../../activities/runtime/handler-context.ts';
import { createActivitiesForResourceKind } from '../../activities/runtime/handler-activities.ts';
import { describeExposure } from '../../activities/zone/exposure.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import { REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import {
  deleteUntilGone,
  handlerRunner,
  createWithRetries,
  SETTINGS,
  uniqueOwner,
  retryActivity,
  type HandlerRunner,
} from './run-handler.ts';

const signal = new AbortController().signal;
const contextOf = (owner: Owner, attempt: number) => ({
  owner,
  token: stepIdempotencyToken(owner),
  tags: ownerTags(owner, attempt),
  signal,
});

suite('resource handlers for the network', () => {
  let cloud: Cloud;
  let vpcId: string;
  let subnetId: string;

  before(async () => {
    cloud = await startCloud();
    const { Vpc } = await cloud.clients.ec2.send(new CreateVpcCommand({ CidrBlock: '10.9.0.0/16' }));
    vpcId = Vpc?.VpcId ?? '';
    const { Subnet } = await cloud.clients.ec2.send(
      new CreateSubnetCommand({ VpcId: vpcId, CidrBlock: '10.9.0.0/24' }),
    );
    subnetId = Subnet?.SubnetId ?? '';
  });
  after(() => cloud.stop());

  test('creates a VPC once, with DNS hostnames, and deletes it idempotently', async () => {
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients));
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.0.0/23' } };
    const ref = await vpc.create(input);
    assert.deepEqual(await vpc.create(input, { attempt: 2 }), ref);
    assert.equal((await vpc.describe(input)).length, 1);
    const command = new DescribeVpcAttributeCommand({ VpcId: ref.id, Attribute: 'enableDnsHostnames' });
    assert.equal((await cloud.clients.ec2.send(command)).EnableDnsHostnames?.Value, true);
    await vpc.delete(input);
    await vpc.delete(input);
    assert.deepEqual(await vpc.describe(input), []);
  });

  test('neither adopts nor deletes a VPC that has our tags but differs from the plan', async () => {
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients));
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.2.0/23' } };
    const { Vpc } = await cloud.clients.ec2.send(
      new CreateVpcCommand({
        CidrBlock: '10.66.0.0/16',
        TagSpecifications: tagSpecificationsFor(ownerTags(input.owner, 1), 'vpc'),
      }),
    );
    await assert.rejects(vpc.create(input), (error: Error & { type?: string }) => {
      assert.equal(error.type, 'ForeignResource');
      assert.match(
        error.message,
        new RegExp(`"${Vpc?.VpcId}" \\(cidr is 10.66.0.0/16, planned 172.16.2.0/23`),
      );
      return true;
    });
    await vpc.delete(input);
    const { Vpcs = [] } = await cloud.clients.ec2.send(
      new DescribeVpcsCommand({ VpcIds: [Vpc?.VpcId ?? ''] }),
    );
    assert.equal(Vpcs.length, 1);
  });

  test('keeps the recorded one of two duplicate VPCs, or else the one from the earliest attempt', async () => {
    const handler = vpcHandler(cloud.clients);
    const vpc = handlerRunner('vpc', handler);
    for (const known of [false, true]) {
      const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.4.0/23' } };
      const late = await handler.create(input.plan, contextOf(input.owner, 2));
      const early = await handler.create(input.plan, contextOf(input.owner, 1));
      const expected = known ? late : early;
      assert.deepEqual(await vpc.create(known ? { ...input, known: late } : input, { attempt: 3 }), expected);
      const left = await vpc.describe(input);
      assert.deepEqual(
        left.map(({ ref }) => ref),
        [expected],
      );
    }
  });

  for (const [what, attempt] of Object.entries({
    'after a lost response': { attempt: 2 },
    'after a rejected request followed by a worker crash': {
      attempt: 3,
      heartbeatDetails: { clearAfter: 1 },
    },
  }))
    test(`waits for the consistency window before creating again ${what}`, async () => {
      const handler = vpcHandler(cloud.clients);
      const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.6.0/23' } };
      const created: { id: string }[] = [];
      let describeCalls = 0;
      const late: typeof handler = {
        ...handler,
        describe: async (plan, context) => {
          if (++describeCalls === 3) created.push(await handler.create(plan, contextOf(input.owner, 1)));
          return handler.describe(plan, context);
        },
      };
      const settings = { ...SETTINGS, consistencyWindowMs: 60_000 };
      assert.deepEqual(await handlerRunner('vpc', late, settings).create(input, attempt), created[0]);
      assert.equal((await handlerRunner('vpc', handler).describe(input)).length, 1);
    });

  test('does not wait for the consistency window after a rejected request', async () => {
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients), {
      ...SETTINGS,
      consistencyWindowMs: 3_600_000,
    });
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.6.0/23' } };
    await vpc.create(input, { attempt: 2, heartbeatDetails: { clearAfter: 1 } });
  });

  test('does not wait for the consistency window after throttled attempts', async () => {
    const settings = { ...SETTINGS, consistencyWindowMs: 3_600_000 };
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients), settings) as unknown as HandlerRunner;
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.6.0/23' } };
    for (const action of ['DescribeVpcs', 'CreateVpc'])
      await cloud.front.fault({
        match: { service: 'ec2', action, times: 2 },
        effect: { kind: 'throttle' },
      });
    await createWithRetries(vpc, input);
  });

  test('deletes a recorded resource even if its tags were removed', async () => {
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients));
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.8.0/23' } };
    const known = await vpc.create(input);
    await cloud.clients.ec2.send(new DeleteTagsCommand({ Resources: [known.id] }));
    await vpc.delete({ ...input, known });
    const gone = cloud.clients.ec2.send(new DescribeVpcsCommand({ VpcIds: [known.id] }));
    await assert.rejects(gone, { name: 'InvalidVpcID.NotFound' });
    await vpc.delete({ ...input, known });
  });

  test('completes an in-flight create request on cancellation, so that its result can be undone', async () => {
    const environment = new MockActivityEnvironment();
    const handler = vpcHandler(cloud.clients);
    const interrupted: typeof handler = {
      ...handler,
      create: async (plan, context) => {
        environment.cancel();
        await sleep(20);
        assert.equal(context.signal.aborted, false);
        return handler.create(plan, context);
      },
    };
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.12.0/23' }, lease: { none: 'test' } };
    const { 'vpc.create': create } = createActivitiesForResourceKind('vpc', interrupted, SETTINGS);
    const created = await environment.run(() =>
      (create as (given: typeof input) => Promise<{ id: string }>)(input),
    );
    const found = await handlerRunner('vpc', handler).describe(input);
    assert.deepEqual(
      found.map(({ ref }) => ref),
      [created],
    );
  });

  test('waits for in-flight requests when undoing a step that never returned', async () => {
    const handler = vpcHandler(cloud.clients);
    const settings = { ...SETTINGS, requestTimeoutMs: 600 };
    const vpc = handlerRunner('vpc', handler, settings);
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.14.0/23' }, mayAppear: true };
    const began = Date.now();
    // The request uses its whole timeout, and the VPC then appears within the consistency window.
    const late = sleep(settings.requestTimeoutMs + settings.consistencyWindowMs / 3).then(() =>
      handler.create(input.plan, contextOf(input.owner, 1)),
    );
    await retryActivity((attempt) => vpc.delete(input, { attempt, age: Date.now() - began }));
    await late;
    assert.deepEqual(await vpc.describe(input), []);
    assert.ok(Date.now() - began >= settings.requestTimeoutMs + settings.consistencyWindowMs);
  });

  test('a request that outlasts the consistency window leaves a duplicate, which is deleted with the resource', async () => {
    const handler = vpcHandler(cloud.clients);
    const vpc = handlerRunner('vpc', handler);
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.16.0/23' } };
    const used = await vpc.create(input, { attempt: 2, age: 3_600_000 });
    await handler.create(input.plan, contextOf(input.owner, 1));
    assert.equal((await vpc.describe(input)).length, 2);
    await retryActivity((attempt) => vpc.delete({ ...input, known: used }, { attempt }));
    assert.deepEqual(await vpc.describe(input), []);
  });

  test('names the resources that block the deletion of a VPC', async () => {
    const vpc = handlerRunner('vpc', vpcHandler(cloud.clients));
    const input = { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.8.0/23' } };
    const { id } = await vpc.create(input);
    const subnet = handlerRunner('subnet', subnetHandler(cloud.clients));
    const inside = {
      owner: uniqueOwner('subnet'),
      plan: { vpcId: id, cidr: '172.16.8.0/26', availabilityZone: cloud.zoneA },
    };
    const { id: SubnetId } = await subnet.create(inside);
    const { NetworkInterface } = await cloud.clients.ec2.send(
      new CreateNetworkInterfaceCommand({ SubnetId, Description: 'ELB app/web' }),
    );
    const NetworkInterfaceId = NetworkInterface?.NetworkInterfaceId ?? '';
    await assert.rejects(vpc.delete(input), (error: Error & { type?: string }) => {
      assert.equal(error.type, 'NotYet');
      assert.match(
        error.message,
        new RegExp(`network interface "${NetworkInterfaceId}" \\(ELB app/web\\) owned by "`),
      );
      return true;
    });
    await cloud.clients.ec2.send(new DeleteNetworkInterfaceCommand({ NetworkInterfaceId }));
    await subnet.delete(inside);
    await vpc.delete(input);
  });

  test('creates a subnet once and deletes it idempotently', async () => {
    const subnet = handlerRunner('subnet', subnetHandler(cloud.clients));
    const plan = { vpcId, cidr: '10.9.1.0/26', availabilityZone: cloud.zoneB };
    const input = { owner: uniqueOwner('subnet'), plan };
    const ref = await subnet.create(input);
    assert.deepEqual(await subnet.create(input), ref);
    await assert.rejects(subnet.create({ ...input, plan: { ...plan, availabilityZone: cloud.zoneA } }), {
      type: 'ForeignResource',
    });
    await subnet.delete(input);
    await subnet.delete(input);
    assert.deepEqual(await subnet.describe(input), []);
  });

  test('adopts and attaches an internet gateway that a crash left detached', async () => {
    const handler = internetGatewayHandler(cloud.clients);
    const gateway = handlerRunner('internet-gateway', handler);
    const input = { owner: uniqueOwner('igw'), plan: { vpcId } };
    const detached = await handler.create(input.plan, contextOf(input.owner, 1));
    assert.deepEqual(await gateway.create(input, { attempt: 2 }), detached);
    assert.deepEqual(await gateway.create(input), detached);
    const command = new DescribeInternetGatewaysCommand({ InternetGatewayIds: [detached.id] });
    const { InternetGateways } = await cloud.clients.ec2.send(command);
    assert.equal(InternetGateways?.[0]?.Attachments?.[0]?.VpcId, vpcId);
    const scope = { operation: input.owner.operation };
    assert.deepEqual(await leftoversOf(handler, scope), [detached.id]);
    await gateway.delete(input);
    await gateway.delete(input);
    assert.deepEqual(await leftoversOf(handler, scope), []);
  });

  test('associates a route table after a crash, and creates and deletes its routes', async () => {
    const tables = handlerRunner('route-table', routeTableHandler(cloud.clients));
    const routes = handlerRunner('route', routeHandler(cloud.clients));
    const gateways = handlerRunner('internet-gateway', internetGatewayHandler(cloud.clients));
    const gateway = { owner: uniqueOwner('igw'), plan: { vpcId } };
    const { id: internetGatewayId } = await gateways.create(gateway);
    const input = { owner: uniqueOwner('rtb'), plan: { vpcId, subnetIds: [subnetId] } };
    const bare = await tables.effect.create(input.plan, contextOf(input.owner, 1));
    assert.deepEqual(await tables.create(input, { attempt: 2 }), bare);
    assert.deepEqual(await tables.create(input), bare);
    const command = new DescribeRouteTablesCommand({ RouteTableIds: [bare.id] });
    const { RouteTables } = await cloud.clients.ec2.send(command);
    assert.deepEqual(
      RouteTables?.[0]?.Associations?.map(({ SubnetId }) => SubnetId),
      [subnetId],
    );
    const route = {
      owner: uniqueOwner('route'),
      plan: { routeTableId: bare.id, destination: '0.0.0.0/0', target: { internetGatewayId } },
    };
    const ref = await routes.create(route);
    assert.equal(ref.id, `${bare.id}/0.0.0.0/0`);
    assert.deepEqual(await routes.create(route), ref);
    const other = { ...route, plan: { ...route.plan, target: { natGatewayId: 'nat-0' } } };
    await assert.rejects(routes.create(other), { type: 'ForeignResource' });
    await routes.delete(other);
    assert.equal((await routes.describe(route)).length, 1);
    await routes.delete(route);
    await routes.delete(route);
    await tables.delete(input);
    await tables.delete(input);
    await gateways.delete(gateway);
    assert.deepEqual(await tables.describe(input), []);
    await routes.delete(route);
  });

  test('reports the missing parts of a half-created network ACL, completes it, and deletes it', async () => {
    const handler = networkAclHandler(cloud.clients);
    const acls = handlerRunner('network-acl', handler);
    const deny = { action: 'deny', cidr: '192.0.2.0/24' } as const;
    const ingress = [
      { ...deny, protocol: 'tcp' as const, ports: [22, 22] },
      { ...deny, protocol: 'udp' as const },
    ];
    const plan = { vpcId, subnetIds: [subnetId], ingress, egress: [{ ...deny, protocol: 'all' as const }] };
    const input = { owner: uniqueOwner('acl'), plan };
    const ref = await handler.create(plan, contextOf(input.owner, 1));
    assert.equal((await acls.describe(input))[0]?.lacks?.length, 4);
    assert.deepEqual(await acls.create(input), ref);
    assert.deepEqual(await acls.describe(input), [{ ref, owned: true, attempt: 1, mismatch: [] }]);
    await assert.rejects(
      acls.create({ ...input, plan: { ...plan, egress: [] } }),
      /100: deny all to 192\.0\.2\.0/,
    );
    await acls.delete(input);
    assert.deepEqual(await acls.describe(input), []);
    await acls.delete({ ...input, known: ref });
  });

  test('adds an S3 route with a VPC endpoint, and removes the route with it', async () => {
    const tables = handlerRunner('route-table', routeTableHandler(cloud.clients));
    const endpoints = handlerRunner('s3-endpoint', s3EndpointHandler(cloud.clients));
    const table = { owner: uniqueOwner('rtb'), plan: { vpcId, subnetIds: [] } };
    const { id: routeTableId } = await tables.create(table);
    const routesToIt = async () => {
      const command = new DescribeRouteTablesCommand({ RouteTableIds: [routeTableId] });
      const { RouteTables = [] } = await cloud.clients.ec2.send(command);
      return RouteTables[0]?.Routes?.filter((route) => route.DestinationPrefixListId).map(
        ({ GatewayId }) => GatewayId,
      );
    };
    const plan = { vpcId, region: REGION, routeTableIds: [routeTableId] };
    const input = { owner: uniqueOwner('s3'), plan };
    const ref = await endpoints.create(input);
    assert.deepEqual(await endpoints.create(input, { attempt: 2 }), ref);
    assert.deepEqual(await routesToIt(), [ref.id]);
    const others = { ...input, plan: { ...plan, routeTableIds: [] } };
    await assert.rejects(endpoints.create(others), /route tables is \["rtb-\w+"\], planned \[\]/);
    await deleteUntilGone(endpoints.delete, input);
    await deleteUntilGone(endpoints.delete, { ...input, known: ref });
    assert.deepEqual(await routesToIt(), []);
    await tables.delete(table);
  });

  test('recreates a failed NAT gateway with the same Elastic IP and waits until it is ready', async () => {
    const addresses = handlerRunner('elastic-ip', elasticIpHandler(cloud.clients));
    const gateways = handlerRunner('nat-gateway', natGatewayHandler(cloud.clients));
    const internet = handlerRunner('internet-gateway', internetGatewayHandler(cloud.clients));
    const internetInput = { owner: uniqueOwner('igw'), plan: { vpcId } };
    const address = { owner: uniqueOwner('eip'), plan: {} };
    const { id: allocationId, publicIp } = await addresses.create(address);
    assert.match(publicIp, /^\d+\.\d+\.\d+\.\d+$/);
    assert.equal((await addresses.create(address)).id, allocationId);
    const early = { owner: uniqueOwner('nat'), plan: { subnetId, allocationId } };
    const failed = await gateways.create(early);
    const broken = {
      type: 'Broken',
      message: /failed: Gateway\.NotAttached: Network .* has no Internet gateway/,
    };
    await assert.rejects(
      retryActivity(() => gateways.ready({ ...early, known: failed })),
      broken,
    );
    // This is what an operation does when a user answers "retry".
    await deleteUntilGone(gateways.delete, { ...early, known: failed });
    await internet.create(internetInput);
    const input = { ...early, owner: { ...early.owner, incarnation: 2 } };
    const ref = await gateways.create(input);
    assert.notEqual(ref.id, failed.id);
    assert.deepEqual(await gateways.create(input), ref);
    await retryActivity(() => gateways.ready({ ...input, known: ref }));
    await deleteUntilGone(gateways.delete, input);
    await deleteUntilGone(gateways.delete, input);
    await deleteUntilGone(addresses.delete, address);
    await addresses.delete(address);
    await internet.delete(internetInput);
  });

  test('reports a route whose NAT gateway was deleted, and still deletes that route', async () => {
    const made = [];
    async function create(kind, handler, plan) {
      const runner = handlerRunner(kind, handler(cloud.clients));
      const input = { owner: uniqueOwner(kind), plan };
      const known = await runner.create(input);
      const remove = () => deleteUntilGone(runner.delete, input);
      made.push(remove);
      return { id: known.id, remove, describe: () => runner.describe(input) };
    }
    await create('internet-gateway', internetGatewayHandler, { vpcId });
    const address = await create('elastic-ip', elasticIpHandler, {});
    const gateway = await create('nat-gateway', natGatewayHandler, { subnetId, allocationId: address.id });
    const table = await create('route-table', routeTableHandler, { vpcId, subnetIds: [] });
    const target = { natGatewayId: gateway.id };
    const route = await create('route', routeHandler, {
      routeTableId: table.id,
      destination: '0.0.0.0/0',
      target,
    });
    assert.equal((await route.describe())[0].lacks, undefined);
    await gateway.remove();
    assert.match((await route.describe())[0].lacks.join(), new RegExp(`"${gateway.id}" is deleted`));
    await route.remove();
    assert.deepEqual(await route.describe(), []);
    for (const remove of made.toReversed()) await remove();
  });

  test('names the rules that open a machine with a public address to the internet', async () => {
    const { ec2 } = cloud.clients;
    const { GroupId = '' } = await ec2.send(
      new CreateSecurityGroupCommand({ VpcId: vpcId, GroupName: 'added', Description: 'added' }),
    );
    const IpRanges = [
      { CidrIp: '10.0.0.0/8' },
      { CidrIp: '0.0.0.0/0', Description: 'kubernetes.io/rule/nlb/client=web' },
    ];
    const IpPermissions = [{ IpProtocol: 'tcp', FromPort: 30_080, ToPort: 30_080, IpRanges }];
    await ec2.send(new AuthorizeSecurityGroupIngressCommand({ GroupId, IpPermissions }));
    const { Instances } = await ec2.send(
      new RunInstancesCommand({
        ImageId: cloud.front.sourceImageId,
        InstanceType: 't3.small',
        MinCount: 1,
        MaxCount: 1,
        SubnetId: subnetId,
        SecurityGroupIds: [GroupId],
      }),
    );
    const id = Instances?.[0]?.InstanceId ?? '';
    const exposureIf = (publicIp: boolean): Promise<string[]> =>
      describeExposure(ec2, [{ kind: 'instance', plan: { publicIp }, ref: { id } }], signal);
    assert.deepEqual(await exposureIf(true), [
      `security group ${GroupId} admits tcp 30080 from 0.0.0.0/0 to machines with a public address`,
    ]);
    assert.deepEqual(await exposureIf(false), []);
    await ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  });

  test("replaces a security group's default rule with the planned rules, idempotently", async () => {
    const groups = handlerRunner('security-group', securityGroupHandler(cloud.clients));
    const rules = handlerRunner('security-group-rules', securityGroupRulesHandler(cloud.clients));
    const plan = { vpcId, groupName: 'zone03-director', description: 'directors' };
    const input = { owner: uniqueOwner('group'), plan };
    const ref = await groups.create(input);
    assert.deepEqual(await ruleCount(cloud, ref.id), [0, 0]);
    const rulesInput = {
      owner: uniqueOwner('rules'),
      plan: {
        groupId: ref.id,
        ingress: [
          {
            protocol: 'tcp' as const,
            fromPort: 6443,
            toPort: 6443,
            peer: { cidr: '10.9.0.0/16' },
            description: 'API',
          },
          { protocol: '-1' as const, peer: { securityGroupId: ref.id }, description: 'each other' },
        ],
        egress: [{ protocol: '-1' as const, peer: { cidr: '0.0.0.0/0' }, description: 'everything' }],
      },
    };
    assert.deepEqual(await rules.create(rulesInput), { id: ref.id });
    assert.deepEqual(await rules.create(rulesInput), { id: ref.id });
    assert.deepEqual(await ruleCount(cloud, ref.id), [2, 1]);
    // Creating the group again must keep the planned rule that is identical to the default rule.
    assert.deepEqual(await groups.create(input), ref);
    assert.deepEqual(await ruleCount(cloud, ref.id), [2, 1]);
    // An earlier request can take effect after a later describe, even long after the consistency window.
    const more = { cidr: '10.8.0.0/16' };
    const grown = {
      ...rulesInput,
      plan: {
        ...rulesInput.plan,
        ingress: [...rulesInput.plan.ingress, { ...rulesInput.plan.ingress[0]!, peer: more }],
      },
    };
    await cloud.front.fault({
      match: { service: 'ec2', action: 'AuthorizeSecurityGroupIngress', times: 1 },
      effect: { kind: 'error', code: 'InvalidPermission.Duplicate' },
    });
    await assert.rejects(rules.create(grown, { age: 3_600_000 }), { type: 'NotYet' });
    assert.deepEqual(await retryActivity((attempt) => rules.create(grown, { attempt })), { id: ref.id });
    await rules.delete(grown);
    assert.deepEqual(await rules.create(rulesInput), { id: ref.id });
    const fewer = { ...rulesInput, plan: { ...rulesInput.plan, egress: [] } };
    await assert.rejects(rules.create(fewer), /rule "egress -1 0.0.0.0\/0" is not planned/);
    await rules.delete(rulesInput);
    await rules.delete(rulesInput);
    assert.deepEqual(await ruleCount(cloud, ref.id), [0, 0]);
    await groups.delete(input);
    await groups.delete(input);
    await rules.delete(rulesInput);
  });

  test('refuses a foreign security group with the same name', async () => {
    const groups = handlerRunner('security-group', securityGroupHandler(cloud.clients));
    const plan = { vpcId, groupName: 'zone03-taken', description: 'theirs' };
    const theirs = { owner: uniqueOwner('group'), plan };
    await groups.create(theirs);
    await assert.rejects(
      groups.create({ owner: uniqueOwner('group'), plan }),
      /was not created by this operation/,
    );
    await groups.delete(theirs);
  });
});

async function ruleCount(cloud: Cloud, id: string): Promise<number[]> {
  const command = new DescribeSecurityGroupsCommand({ GroupIds: [id] });
  const group = (await cloud.clients.ec2.send(command)).SecurityGroups?.[0];
  const peers = (permissions = group?.IpPermissions) =>
    (permissions ?? []).reduce(
      (sum, { IpRanges = [], UserIdGroupPairs = [] }) => sum + IpRanges.length + UserIdGroupPairs.length,
      0,
    );
  return [peers(), peers(group?.IpPermissionsEgress)];
}

async function leftoversOf(
  handler: ReturnType<typeof internetGatewayHandler>,
  scope: { operation: string },
): Promise<string[]> {
  assert.ok(handler.leftovers !== 'with its parent');
  return (await handler.leftovers(scope, { signal })).map(({ id }) => id);
}
