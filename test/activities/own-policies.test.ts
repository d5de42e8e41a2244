/** All of a zone but what its machines ask for is made and unmade by workers that may do what their policies say, and no more. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as EC2 from '@aws-sdk/client-ec2';
import {
  CreateLoadBalancerCommand,
  CreateTargetGroupCommand,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { CreateHostedZoneCommand } from '@aws-sdk/client-route-53';
import { AssumeRoleCommand, GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { createAwsClients, type Clients } from '../../activities/cloud/aws/clients.ts';
import { isNotFound } from '../../activities/cloud/aws/errors.ts';
import { roleHandler } from '../../activities/iam/role-handlers.ts';
import { vpcHandler } from '../../activities/network/vpc-handlers.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers, createPkiHandlers } from '../../activities/index.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import { layersOf, resolveOutputs } from '../../domain/plan.ts';
import { boundaryArn, workerRole } from '../../domain/aws/account-names.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { CLOUD_ROLES, cloudStatements, clusterTag } from '../../domain/zone/spec/cloud-roles.ts';
import { createWorkerRoles, workerRoles } from '../../sandbox/worker-roles.ts';
import { planOf } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION, instanceCredentials, refusal, until } from '../sandbox/aws-front.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { deleteUntilGone, effectRunner, persist, SETTINGS, someOwner, type Runner } from './run-effect.ts';

const place = { region: REGION, accountId: ACCOUNT, bucket: 'zone-store' };
const domain = 'prod.example.com';

let cloud: Cloud;
const workers: Partial<Record<WorkerRole, Clients>> = {};

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(place.bucket);
  const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  await createWorkerRoles(own, place);
  const aws = { ...own, roles: workerRoles(place) };
  for (const role of ['aws', 'pki'] as const)
    workers[role] = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
});
after(async () => {
  for (const clients of Object.values(workers)) for (const client of Object.values(clients)) client.destroy();
  await cloud.stop();
});

test('a zone is made and unmade under the policies of its workers', async () => {
  const { aws, pki } = workers;
  assert.ok(aws && pki);
  const parent = new CreateHostedZoneCommand({ Name: domain, CallerReference: domain });
  const { HostedZone } = await cloud.front.route53.send(parent);
  const facts = {
    accountId: ACCOUNT,
    bucket: place.bucket,
    imageId: cloud.front.sourceImageId,
    environmentHostedZoneId: HostedZone?.Id?.replace('/hostedzone/', '') ?? '',
  };
  const settings = { ...SETTINGS, bucket: place.bucket };
  const effects = {
    ...createAwsHandlers(aws, { ...settings, permissionsBoundary: boundaryArn(place) }),
    ...createPkiHandlers(pki, settings),
  };
  const empty = await cloud.front.get('inventory');
  const refs = new Map<string, { readonly id: string }>();
  const made: { readonly runner: Runner; readonly input: HandlerInput }[] = [];
  // Machines of this front run nothing, and so ask for no certificates.
  const steps = planOf({}, facts).steps.filter(
    ({ kind }) => kind in effects && kind !== 'machine-certificates',
  );
  for (const { step, kind, plan } of layersOf(steps).flat()) {
    const effect = effects[kind as keyof typeof effects];
    const runner = effectRunner(kind, effect as never, settings) as unknown as Runner;
    const input = { owner: someOwner(step), plan: resolveOutputs(plan, refs) } as HandlerInput;
    refs.set(step, await persist(runner, input));
    made.push({ runner, input });
  }
  assert.ok(made.length > 40);
  for (const { runner, input } of made.toReversed()) await deleteUntilGone(runner.delete, input);
  // A repeated removal knows each id from the manifest, and finds nothing.
  for (const { runner, input } of made.toReversed())
    await deleteUntilGone(runner.delete, { ...input, known: refs.get(input.owner.step) } as HandlerInput);
  const kept = (await cloud.front.get('inventory')) as readonly { readonly kind: string }[];
  assert.deepEqual(
    // Both serve the next zone, too.
    kept.filter(({ kind }) => kind !== 'kms-key' && kind !== 'delegation-set'),
    empty,
  );
});

/** What its operation then asks, and that `retry` goes on, is in `test/decisions/create-zone.test.ts`. */
test('credentials that expire in the middle are said to be so; once they are renewed the same step succeeds', async () => {
  const session = async (DurationSeconds: number) => {
    const role = { RoleArn: workerRoles(place).aws, RoleSessionName: 'test', DurationSeconds };
    const { Credentials } = await cloud.front.sts.send(new AssumeRoleCommand(role));
    const { AccessKeyId, SecretAccessKey, SessionToken, Expiration } = Credentials ?? {};
    assert.ok(AccessKeyId && SecretAccessKey && SessionToken && Expiration);
    const keys = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
    return { ...keys, sessionToken: SessionToken, expiration: Expiration };
  };
  let current = await session(1);
  const connection = {
    region: REGION,
    endpoint: cloud.front.url,
    credentials: () => Promise.resolve(current),
  };
  const clients = createAwsClients({ ...connection, requestTimeoutMs: 60_000 });
  const vpc = effectRunner('vpc', vpcHandler(clients));
  const input = { owner: someOwner('vpc'), plan: { cidr: '10.5.0.0/16' } };
  await sleep(2_100);
  await assert.rejects(vpc.create(input), {
    type: 'CloudRefused',
    message: /expired.*Use credentials that are valid and may do this, then try again/,
  });
  current = await session(3_600);
  const { id } = await vpc.create(input);
  assert.deepEqual(
    (await vpc.describe(input)).map(({ ref }) => ref.id),
    [id],
  );
  await vpc.delete(input);
  for (const client of Object.values(clients)) client.destroy();
});

test('a worker whose instance profile has the role that the context names keeps that role', async (t) => {
  const credentials = instanceCredentials(cloud.front, workerRole('aws'));
  const aws = { ...cloud.aws, credentials, roles: workerRoles(place) };
  const callerAs = async (role: WorkerRole): Promise<string | undefined> => {
    const { sts } = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
    t.after(() => sts.destroy());
    return (await sts.send(new GetCallerIdentityCommand({}))).Arn;
  };
  assert.equal(await callerAs('aws'), `arn:aws:sts::${ACCOUNT}:assumed-role/zonewright-worker-aws/i-1`);
  assert.equal(await refusal(callerAs('pki')), 'AccessDenied');
});

const gone = (prefix: string): string => `${prefix}-0123456789abcdef0`;
const InstanceIds = [gone('i')];
const tagging = { Resources: [gone('ami')], Tags: [{ Key: 'team', Value: 'web' }] };

/** A request for each action that the policy allows only on tagged resources. */
const ON_MISSING_RESOURCES: Readonly<Record<string, object>> = {
  CreateTags: tagging,
  DeleteInternetGateway: { InternetGatewayId: gone('igw') },
  DeleteNatGateway: { NatGatewayId: gone('nat') },
  DeleteNetworkAcl: { NetworkAclId: gone('acl') },
  DeleteNetworkInterface: { NetworkInterfaceId: gone('eni') },
  DeleteRouteTable: { RouteTableId: gone('rtb') },
  DeleteSecurityGroup: { GroupId: gone('sg') },
  DeleteSnapshot: { SnapshotId: gone('snap') },
  DeleteSubnet: { SubnetId: gone('subnet') },
  DeleteTags: tagging,
  DeleteVolume: { VolumeId: gone('vol') },
  DeleteVpc: { VpcId: gone('vpc') },
  DeleteVpcEndpoints: { VpcEndpointIds: [gone('vpce')] },
  DeregisterImage: { ImageId: gone('ami') },
  RebootInstances: { InstanceIds },
  ReleaseAddress: { AllocationId: gone('eipalloc') },
  StartInstances: { InstanceIds },
  StopInstances: { InstanceIds },
  TerminateInstances: { InstanceIds },
};

test('every tag-conditioned action on a missing resource ends in "not found"', async () => {
  const { ec2 } = workers.aws ?? assert.fail();
  const conditioned = workerPolicy('aws', place)
    .Statement.filter(({ Condition = {} }) => JSON.stringify(Condition).includes('ResourceTag/'))
    .flatMap(({ Action }) => Action.map((action) => action.replace('ec2:', '')));
  assert.deepEqual(conditioned, Object.keys(ON_MISSING_RESOURCES));
  for (const [action, input] of Object.entries(ON_MISSING_RESOURCES)) {
    const Command = Reflect.get(EC2, `${action}Command`) as typeof EC2.DeleteVpcCommand;
    await assert.rejects(ec2.send(new Command(input as never)), isNotFound, action);
  }
});

test('an instance without our tags is refused while it runs, and is gone once it is terminated', async () => {
  const { ec2 } = workers.aws ?? assert.fail();
  const admin = cloud.front.ec2;
  const { Vpc } = await admin.send(new EC2.CreateVpcCommand({ CidrBlock: '10.9.0.0/16' }));
  const { Subnet } = await admin.send(
    new EC2.CreateSubnetCommand({ VpcId: Vpc?.VpcId, CidrBlock: '10.9.0.0/24' }),
  );
  const launch = { ImageId: cloud.front.sourceImageId, SubnetId: Subnet?.SubnetId, MinCount: 1, MaxCount: 1 };
  const { Instances } = await admin.send(new EC2.RunInstancesCommand(launch));
  const terminate = () =>
    new EC2.TerminateInstancesCommand({ InstanceIds: [Instances?.[0]?.InstanceId ?? ''] });
  assert.equal(await refusal(ec2.send(terminate())), 'UnauthorizedOperation');
  await admin.send(terminate());
  await until(async () => (await refusal(ec2.send(terminate()))) === 'InvalidInstanceID.NotFound', 20_000);
});

suite('AWS calls other services as the caller', () => {
  const ofCluster = [{ Key: clusterTag(domain), Value: 'owned' }];
  let controller: Clients;
  let VpcId: string | undefined;
  let SubnetId: string;
  let KmsKeyId: string | undefined;

  before(async () => {
    const { ec2, kms } = cloud.clients;
    VpcId = (await ec2.send(new EC2.CreateVpcCommand({ CidrBlock: '10.8.0.0/16' }))).Vpc?.VpcId;
    const { Subnet } = await ec2.send(new EC2.CreateSubnetCommand({ VpcId, CidrBlock: '10.8.0.0/24' }));
    SubnetId = Subnet?.SubnetId ?? '';
    const { InternetGateway } = await ec2.send(new EC2.CreateInternetGatewayCommand({}));
    const GatewayId = InternetGateway?.InternetGatewayId;
    await ec2.send(new EC2.AttachInternetGatewayCommand({ VpcId, InternetGatewayId: GatewayId }));
    const RouteTableId = (await ec2.send(new EC2.CreateRouteTableCommand({ VpcId }))).RouteTable
      ?.RouteTableId;
    await ec2.send(
      new EC2.CreateRouteCommand({ RouteTableId, GatewayId, DestinationCidrBlock: '0.0.0.0/0' }),
    );
    await ec2.send(new EC2.AssociateRouteTableCommand({ RouteTableId, SubnetId }));
    KmsKeyId = (await kms.send(new CreateKeyCommand({}))).KeyMetadata?.Arn;
    const plan = { roleName: 'controllers', statements: cloudStatements(CLOUD_ROLES, place, domain) };
    await effectRunner(
      'role',
      roleHandler(cloud.clients, { permissionsBoundary: boundaryArn(place) }),
    ).create({ owner: someOwner(), plan });
    const credentials = instanceCredentials(cloud.front, plan.roleName);
    controller = createAwsClients({ ...cloud.aws, credentials, requestTimeoutMs: 60_000 });
  });
  after(() => {
    for (const client of Object.values(controller)) client.destroy();
  });

  test('the cloud controller creates the first load balancer of an account', async () => {
    const balancer = { Name: 'k8s', Type: 'network' as const, Subnets: [SubnetId], Tags: ofCluster };
    assert.equal(await refusal(controller.elb.send(new CreateLoadBalancerCommand(balancer))), 'no error');
    const group = { Name: 'k8s', VpcId, Protocol: 'TCP' as const, Port: 80, Tags: ofCluster };
    assert.equal(await refusal(controller.elb.send(new CreateTargetGroupCommand(group))), 'no error');
  });

  test('the aws worker creates a load balancer with a security group', async () => {
    const { elb } = workers.aws ?? assert.fail();
    const group = new EC2.CreateSecurityGroupCommand({ VpcId, GroupName: 'api', Description: 'api' });
    const { GroupId = '' } = await cloud.clients.ec2.send(group);
    const balancer = {
      Name: 'zw-api',
      Type: 'network' as const,
      Subnets: [SubnetId],
      SecurityGroups: [GroupId],
    };
    assert.equal(await refusal(elb.send(new CreateLoadBalancerCommand(balancer))), 'no error');
  });

  test('the aws worker and the EBS driver create volumes with a customer managed key', async () => {
    for (const { ec2 } of [workers.aws ?? assert.fail(), controller]) {
      const command = new EC2.CreateVolumeCommand({
        AvailabilityZone: cloud.zoneA,
        Size: 8,
        Encrypted: true,
        KmsKeyId,
        TagSpecifications: [{ ResourceType: 'volume', Tags: ofCluster }],
      });
      assert.equal(await refusal(ec2.send(command)), 'no error');
    }
  });
});
