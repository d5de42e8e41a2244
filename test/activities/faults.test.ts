import { CreateNetworkInterfaceCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { ResourceHandler, HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import type { Kind } from '../../domain/resources/index.ts';
import type { FaultEffect } from '../../sandbox/aws/proxy/faults.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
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

const REQUEST_TIMEOUT_MS = 700;
/** How long a delayed or invisible change takes to appear. */
const LATE_MS = 500;
const staleReads: FaultEffect = { kind: 'stale-reads', seconds: LATE_MS / 1_000 };
const FAULTS: Readonly<Record<string, readonly FaultEffect[]>> = {
  'fails before it takes effect': [{ kind: 'error', code: 'InternalError', status: 500, when: 'before' }],
  'fails after it takes effect': [{ kind: 'error', code: 'InternalError', status: 500, when: 'after' }],
  'is throttled': [{ kind: 'throttle' }],
  'times out before it takes effect': [{ kind: 'timeout-before', holdMs: 2_000 }],
  'times out after it takes effect': [{ kind: 'timeout-after', holdMs: 2_000 }],
  'takes effect after the client gave up': [{ kind: 'delay-effect', ms: LATE_MS }],
  'creates a resource that is not visible yet': [staleReads],
  'times out and creates a resource that is not visible yet': [
    { kind: 'timeout-after', holdMs: 2_000 },
    staleReads,
  ],
};
/** The consistency window outlasts every injected fault, even on a busy machine. */
const settings = { ...SETTINGS, consistencyWindowMs: 2_500 };

/** A resource kind, the API call that creates it, and a function that returns a distinct plan for each `n`. */
interface Case {
  readonly kind: Kind;
  readonly service: string;
  readonly action: string;
  /** Request parameters that distinguish this call from that of another kind. */
  readonly params?: Readonly<Record<string, string>>;
  readonly plan: (n: number) => unknown;
}

suite('resource handlers when the create call fails', { concurrency: 4 }, () => {
  let cloud: Cloud;
  let clients: WorkerAwsClients;
  let handlers: Record<string, ResourceHandler<unknown, { readonly id: string }>>;
  const known: Record<string, string> = {};

  const create = async (kind: Kind, plan: unknown) => {
    const runner = handlerRunner(kind, handlers[kind] as never, settings) as unknown as HandlerRunner;
    return (await createWithRetries(runner, { owner: uniqueOwner(kind), plan } as HandlerInput)).id;
  };

  before(async () => {
    cloud = await startCloud();
    clients = createAwsClients({
      region: REGION,
      endpoint: cloud.front.url,
      credentials: ADMIN,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
    });
    const bucket = await cloud.bucket('zone-store');
    handlers = createAwsHandlers(clients, { bucket }) as never;
    known['bucket'] = bucket;
    known['vpcId'] = await create('vpc', { cidr: '10.7.0.0/16' });
    const { vpcId = '' } = known;
    const subnet = { vpcId, cidr: '10.7.0.0/24', availabilityZone: cloud.zoneA };
    known['subnetId'] = await create('subnet', subnet);
    // A VPC has one internet gateway at most.
    for (const n of Object.keys(FAULTS).keys())
      known[`vpc-${n + 1}`] = await create('vpc', { cidr: `10.6.${n}.0/24` });
    known['gateway'] = await create('internet-gateway', { vpcId });
    const { NetworkInterface } = await clients.ec2.send(
      new CreateNetworkInterfaceCommand({ SubnetId: known['subnetId'] }),
    );
    known['interface'] = NetworkInterface?.NetworkInterfaceId ?? '';
    known['address'] = await create('elastic-ip', {});
    known['natAddress'] = await create('elastic-ip', {});
    known['natSubnet'] = await create('subnet', { ...subnet, cidr: '10.7.100.0/24' });
    known['slotSubnet'] = await create('subnet', { ...subnet, cidr: '10.7.101.0/24' });
    const group = { vpcId, groupName: 'faults', description: 'faults' };
    known['groupId'] = await create('security-group', group);
    known['routeTableId'] = await create('route-table', { vpcId, subnetIds: [] });
    await create('role', { roleName: 'faults', statements: [] });
    await create('instance-profile', { profileName: 'faults', roleName: 'faults' });
    known['delegationSetId'] = await create('delegation-set', { callerReference: 'faults' });
    const zone = { domain: 'faults.example.com', delegationSetId: known['delegationSetId'] };
    known['hostedZoneId'] = await create('hosted-zone', zone);
  });
  after(async () => {
    for (const client of Object.values(clients)) client.destroy();
    await cloud.stop();
  });

  const ec2 = (kind: Kind, action: string, plan: Case['plan']): Case => ({
    kind,
    service: 'ec2',
    action,
    plan,
  });
  const vpcId = () => known['vpcId'];
  const CASES: Case[] = [
    ec2('vpc', 'CreateVpc', (n) => ({ cidr: `172.16.${n * 2}.0/23` })),
    ec2('subnet', 'CreateSubnet', (n) => ({
      vpcId: vpcId(),
      cidr: `10.7.${n + 1}.0/24`,
      availabilityZone: cloud.zoneA,
    })),
    ec2('internet-gateway', 'CreateInternetGateway', (n) => ({ vpcId: known[`vpc-${n}`] })),
    ec2('elastic-ip', 'AllocateAddress', () => ({})),
    ec2('route-table', 'CreateRouteTable', () => ({ vpcId: vpcId(), subnetIds: [] })),
    ec2('network-acl', 'CreateNetworkAcl', () => ({
      vpcId: vpcId(),
      subnetIds: [],
      ingress: [],
      egress: [],
    })),
    ec2('s3-endpoint', 'CreateVpcEndpoint', () => ({ vpcId: vpcId(), region: REGION, routeTableIds: [] })),
    ec2('route', 'CreateRoute', (n) => ({
      routeTableId: known['routeTableId'],
      destination: `192.0.${n}.0/24`,
      target: { internetGatewayId: known['gateway'] },
    })),
    ec2('security-group', 'CreateSecurityGroup', (n) => ({
      vpcId: vpcId(),
      groupName: `group-${n}`,
      description: 'test',
    })),
    ec2('instance', 'RunInstances', () => ({
      imageId: cloud.front.sourceImageId,
      instanceType: 't3.micro',
      subnetId: known['subnetId'],
      securityGroupIds: [known['groupId']],
      profileName: 'faults',
      userData: '',
      shutdownBehavior: 'stop',
    })),
    ec2('nat-gateway', 'CreateNatGateway', () => ({
      subnetId: known['natSubnet'],
      allocationId: known['natAddress'],
    })),
    ec2('network-interface', 'CreateNetworkInterface', (n) => ({
      subnetId: known['slotSubnet'],
      privateIp: `10.7.101.${n + 10}`,
      securityGroupIds: [known['groupId']],
    })),
    ec2('data-volume', 'CreateVolume', () => ({
      availabilityZone: cloud.zoneA,
      encrypted: true,
      volume: { sizeGib: 8 },
    })),
    {
      kind: 'role',
      service: 'iam',
      action: 'CreateRole',
      plan: (n) => ({ roleName: `role-${n}`, statements: [] }),
    },
    {
      kind: 'instance-profile',
      service: 'iam',
      action: 'CreateInstanceProfile',
      plan: (n) => ({ profileName: `profile-${n}`, roleName: 'faults' }),
    },
    {
      kind: 'hosted-zone',
      service: 'route53',
      action: 'CreateHostedZone',
      plan: (n) => ({ domain: `zone${n}.example.com`, delegationSetId: known['delegationSetId'] }),
    },
    {
      kind: 'dns-records',
      service: 'route53',
      action: 'ChangeResourceRecordSets',
      plan: (n) => ({
        hostedZoneId: known['hostedZoneId'],
        records: [{ name: `h${n}.faults.example.com`, type: 'A', ttlSeconds: 60, values: ['192.0.2.1'] }],
      }),
    },
    {
      kind: 'health-check',
      service: 'route53',
      action: 'CreateHealthCheck',
      plan: (n) => ({ domain: `h${n}.faults.example.com`, port: 443 }),
    },
    {
      kind: 'load-balancer',
      service: 'elasticloadbalancing',
      action: 'CreateLoadBalancer',
      plan: (n) => ({
        name: `zw-${n}`,
        vpcId: vpcId(),
        subnetIds: [known['subnetId']],
        securityGroupId: known['groupId'],
        ports: [80],
        targets: [],
        showsClients: true,
      }),
    },
    {
      kind: 'store-document',
      service: 's3',
      action: 'PutObject',
      params: { key: '*.json' },
      plan: (n) => ({ bucket: known['bucket'], key: `zones/faults/${n}.json`, content: { n } }),
    },
    {
      kind: 'host',
      service: 's3',
      action: 'PutObject',
      params: { key: '*/invitation' },
      plan: (n) => ({
        zone: 'zone03',
        id: `i-ffff00000000000${n}`,
        address: `192.168.0.${n}`,
        prefix: `host-${n}/`,
        tokenSha256: '0'.repeat(64),
        expiresAt: '2100-01-01T00:00:00Z',
      }),
    },
  ];

  for (const { kind, service, action, params = {}, plan } of CASES) {
    test(`creates exactly one ${kind} and deletes it when ${action}`, async (context) => {
      for (const [at, [name, faults]] of Object.entries(FAULTS).entries()) {
        await context.test(name, async () => {
          const runner = handlerRunner(kind, handlers[kind] as never, settings) as unknown as HandlerRunner;
          const input = { owner: uniqueOwner(kind), plan: plan(at + 1) } as HandlerInput;
          for (const effect of faults)
            await cloud.front.fault({ match: { service, action, params, times: 1 }, effect });
          const ref = await createWithRetries(runner, input);
          await sleep(LATE_MS + 100);
          const found = await retryActivity(() => runner.describe(input));
          assert.deepEqual(
            found.map((one) => one.ref.id),
            [ref.id],
          );
          await deleteUntilGone(runner.delete, input);
          await deleteUntilGone(runner.delete, input);
          assert.deepEqual(await retryActivity(() => runner.describe(input)), []);
        });
      }
    });
  }

  /** Calls that attach one resource to another, with the error code that AWS returns for a repeated call. */
  const ATTACHMENTS: readonly (readonly [Kind, action: string, code: string, plan: () => unknown])[] = [
    [
      'internet-gateway',
      'AttachInternetGateway',
      'Resource.AlreadyAssociated',
      () => ({ vpcId: known['vpc-1'] }),
    ],
    [
      'route-table',
      'AssociateRouteTable',
      'Resource.AlreadyAssociated',
      () => ({ vpcId: vpcId(), subnetIds: [known['subnetId']] }),
    ],
    [
      'elastic-ip-association',
      'AssociateAddress',
      'Resource.AlreadyAssociated',
      () => ({ allocationId: known['address'], networkInterfaceId: known['interface'] }),
    ],
    [
      'security-group-rules',
      'AuthorizeSecurityGroupIngress',
      'InvalidPermission.Duplicate',
      () => ({
        groupId: known['groupId'],
        ingress: [{ protocol: '-1', description: 'test', peer: { cidr: '10.0.0.0/8' } }],
        egress: [],
      }),
    ],
  ];
  for (const [kind, action, code, plan] of ATTACHMENTS) {
    test(`waits until an earlier ${action} is visible, even beyond the consistency window`, async () => {
      const runner = handlerRunner(kind, handlers[kind] as never, settings) as unknown as HandlerRunner;
      const input = { owner: uniqueOwner(kind), plan: plan() } as HandlerInput;
      const effect = { kind: 'error', code, when: 'before' } as const;
      await cloud.front.fault({ match: { service: 'ec2', action, times: 2 }, effect });
      const age = 2 * settings.consistencyWindowMs;
      await retryActivity((attempt) => runner.create(input, { attempt, age }));
      await deleteUntilGone(runner.delete, input);
    });
  }
});
