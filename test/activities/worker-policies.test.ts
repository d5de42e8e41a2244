/** Checks that the workers' IAM policies are sufficient to create and delete a zone's AWS resources. */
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
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { isNotFound } from '../../activities/cloud/aws/errors.ts';
import { roleHandler } from '../../activities/iam/role-handlers.ts';
import { vpcHandler } from '../../activities/network/vpc-handlers.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers, createPkiHandlers } from '../../activities/index.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import { dependencyLayers, resolveOutputs } from '../../domain/plan.ts';
import { permissionsBoundaryArn, workerRoleName } from '../../domain/aws/account-names.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { CLOUD_ROLES, controllerPolicyStatements, clusterTag } from '../../domain/zone/spec/cloud-roles.ts';
import {
  createIamRolesForTemporalWorkers,
  workerRoleArns,
  createBuilderRole,
} from '../../sandbox/worker-roles.ts';
import { planOf } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION, instanceCredentials, errorCodeOf } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import {
  deleteUntilGone,
  handlerRunner,
  createWithRetries,
  SETTINGS,
  uniqueOwner,
  type HandlerRunner,
} from './run-handler.ts';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { builderPolicyHandler } from '../../activities/iam/builder-policy-handler.ts';
import { findBuilderProfile } from '../../activities/cloud/aws/builder-role.ts';
import { untilValue } from '../waiting.ts';
import { assertEvaluatorsAgree, logDecisions } from '../sandbox/second-evaluator.ts';

const decisions = logDecisions();
const domain = 'prod.example.com';
const place = { region: REGION, accountId: ACCOUNT, bucket: 'zone-store', domain };

let cloud: Cloud;
const workers: Partial<Record<WorkerRole, WorkerAwsClients>> = {};

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(place.bucket);
  const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  await createIamRolesForTemporalWorkers(own, place);
  const aws = { ...own, roles: workerRoleArns(place) };
  for (const role of ['aws', 'pki'] as const)
    workers[role] = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
});
after(async () => {
  for (const clients of Object.values(workers)) for (const client of Object.values(clients)) client.destroy();
  await cloud.stop();
});

test("creates and deletes a zone with only the permissions of the workers' policies", async () => {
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
  const handlers = {
    ...createAwsHandlers(aws, { ...settings, permissionsBoundary: permissionsBoundaryArn(place) }),
    ...createPkiHandlers(pki, settings),
  };
  const empty = await cloud.front.get('inventory');
  const refs = new Map<string, { readonly id: string }>();
  const created: { readonly runner: HandlerRunner; readonly input: HandlerInput }[] = [];
  // These instances do not boot, so they request no certificates.
  const steps = planOf({ dns: { privateZone: true } }, facts).steps.filter(
    ({ kind }) => kind in handlers && kind !== 'machine-certificates',
  );
  for (const { step, kind, plan } of dependencyLayers(steps).flat()) {
    const handler = handlers[kind as keyof typeof handlers];
    const runner = handlerRunner(kind, handler as never, settings) as unknown as HandlerRunner;
    const input = { owner: uniqueOwner(step), plan: resolveOutputs(plan, refs) } as HandlerInput;
    refs.set(step, await createWithRetries(runner, input));
    created.push({ runner, input });
  }
  assert.ok(created.length > 40);
  for (const { runner, input } of created.toReversed()) await deleteUntilGone(runner.delete, input);
  // A repeated removal has each id from the manifest, and finds nothing.
  for (const { runner, input } of created.toReversed())
    await deleteUntilGone(runner.delete, { ...input, known: refs.get(input.owner.step) } as HandlerInput);
  const kept = (await cloud.front.get('inventory')) as readonly { readonly kind: string }[];
  assert.deepEqual(
    // These two are shared with later zones.
    kept.filter(({ kind }) => kind !== 'kms-key' && kind !== 'delegation-set'),
    empty,
  );
});

test("builders share a role, but only a bake's own machines have its rights, and only during the bake", async () => {
  const owner = uniqueOwner('access/policy');
  const { signal } = new AbortController();
  const profileFor = (bake, permissionsBoundary = permissionsBoundaryArn(place)) =>
    findBuilderProfile(workers.aws.iam, permissionsBoundary, bake, signal);
  assert.equal(await profileFor(owner), undefined);
  await createBuilderRole({ region: REGION, endpoint: cloud.front.url, credentials: ADMIN }, place);
  const profile = await profileFor(owner);
  assert.equal(profile, `zonewright-builder-${REGION}`);
  assert.equal(await profileFor(owner, 'arn:aws:iam::123456789012:policy/other'), undefined);
  assert.equal(await profileFor({ ...owner, operation: 'not a policy name' }), undefined);

  const writeFrom = (vpcId) => {
    const credentials = instanceCredentials(cloud.front, profile, vpcId);
    const { s3 } = createAwsClients({ ...cloud.aws, credentials, requestTimeoutMs: 60_000 });
    const command = new PutObjectCommand({ Bucket: place.bucket, Key: 'bakes/a/log', Body: 'text' });
    return s3.send(command).finally(() => s3.destroy());
  };
  const handler = builderPolicyHandler(workers.aws);
  const policies = handlerRunner('builder-policy', handler);
  const statements = [
    { Effect: 'Allow', Action: ['s3:PutObject'], Resource: [`arn:aws:s3:::${place.bucket}/bakes/a/*`] },
  ];
  const input = { owner, plan: { vpcId: 'vpc-1', statements } };
  const ref = await policies.create(input);
  assert.deepEqual(await policies.create(input), ref);
  await writeFrom('vpc-1');
  assert.equal(await errorCodeOf(writeFrom('vpc-2')), 'AccessDenied');
  assert.deepEqual(await handler.leftovers({ environment: owner.environment }, { signal }), [
    { id: ref.id, ref, step: owner.step, operation: owner.operation },
  ]);
  assert.deepEqual(await handler.leftovers({ operation: 'other' }, { signal }), []);
  await deleteUntilGone(policies.delete, input);
  assert.equal(await errorCodeOf(writeFrom('vpc-1')), 'AccessDenied');
});

/** `test/workflows/decisions/create-zone.test.ts` covers the operation's question and the `retry` answer. */
test('reports expired credentials, and the same step succeeds once they are renewed', async () => {
  const session = async (DurationSeconds: number) => {
    const role = { RoleArn: workerRoleArns(place).aws, RoleSessionName: 'test', DurationSeconds };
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
  const vpc = handlerRunner('vpc', vpcHandler(clients));
  const input = { owner: uniqueOwner('vpc'), plan: { cidr: '10.5.0.0/16' } };
  await sleep(2_100);
  await assert.rejects(vpc.create(input), {
    type: 'CloudRefused',
    message: /expired.*Use valid credentials that have this permission, then try again/,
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
  const credentials = instanceCredentials(cloud.front, workerRoleName('aws'));
  const aws = { ...cloud.aws, credentials, roles: workerRoleArns(place) };
  const callerAs = async (role: WorkerRole): Promise<string | undefined> => {
    const { sts } = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
    t.after(() => sts.destroy());
    return (await sts.send(new GetCallerIdentityCommand({}))).Arn;
  };
  assert.equal(await callerAs('aws'), `arn:aws:sts::${ACCOUNT}:assumed-role/zonewright-worker-aws/i-1`);
  assert.equal(await errorCodeOf(callerAs('pki')), 'AccessDenied');
});

const missingId = (prefix: string): string => `${prefix}-0123456789abcdef0`;
const OWN = [{ Key: 'zonewright:operation', Value: 'test' }];
const InstanceIds = [missingId('i')];
const tagging = { Resources: [missingId('ami')], Tags: [{ Key: 'team', Value: 'web' }] };

/** Requests that the policy allows only on tagged resources. */
const ON_MISSING_RESOURCES: Readonly<Record<string, object>> = {
  CreateSubnet: { VpcId: missingId('vpc') },
  CreateTags: tagging,
  DeleteRoute: { RouteTableId: missingId('rtb') },
  DetachInternetGateway: { InternetGatewayId: missingId('igw') },
  DisassociateAddress: { AssociationId: missingId('eipassoc') },
  DisassociateRouteTable: { AssociationId: missingId('rtbassoc') },
  ReplaceNetworkAclAssociation: { AssociationId: missingId('aclassoc') },
  RevokeSecurityGroupEgress: { GroupId: missingId('sg') },
  RevokeSecurityGroupIngress: { GroupId: missingId('sg') },
  RunInstances: { NetworkInterfaces: [{ SubnetId: missingId('subnet') }] },
  DeleteInternetGateway: { InternetGatewayId: missingId('igw') },
  DeleteNatGateway: { NatGatewayId: missingId('nat') },
  DeleteNetworkAcl: { NetworkAclId: missingId('acl') },
  DeleteNetworkInterface: { NetworkInterfaceId: missingId('eni') },
  DeleteRouteTable: { RouteTableId: missingId('rtb') },
  DeleteSecurityGroup: { GroupId: missingId('sg') },
  DeleteSnapshot: { SnapshotId: missingId('snap') },
  DeleteSubnet: { SubnetId: missingId('subnet') },
  DeleteTags: tagging,
  DeleteTransitGatewayVpcAttachment: { TransitGatewayAttachmentId: missingId('tgw-attach') },
  DeleteVolume: { VolumeId: missingId('vol') },
  DeleteVpc: { VpcId: missingId('vpc') },
  DeleteVpcEndpoints: { VpcEndpointIds: [missingId('vpce')] },
  DeleteVpcPeeringConnection: { VpcPeeringConnectionId: missingId('pcx') },
  DeregisterImage: { ImageId: missingId('ami') },
  RebootInstances: { InstanceIds },
  ReleaseAddress: { AllocationId: missingId('eipalloc') },
  StartInstances: { InstanceIds },
  StopInstances: { InstanceIds },
  TerminateInstances: { InstanceIds },
};

test('a tag-conditioned action on a missing resource ends in "not found"', async () => {
  const { ec2 } = workers.aws ?? assert.fail();
  const conditioned = workerPolicy('aws', place)
    .Statement.filter(({ Condition = {} }) => JSON.stringify(Condition).includes('ResourceTag/'))
    .flatMap(({ Action }) => Action.map((action) => action.replace('ec2:', '')));
  for (const action of conditioned.filter((one) => /^(De|Dis|Re|St|Terminate)/.test(one)))
    assert.ok(action in ON_MISSING_RESOURCES, action);
  for (const [action, input] of Object.entries(ON_MISSING_RESOURCES)) {
    const Command = Reflect.get(EC2, `${action}Command`) as typeof EC2.DeleteVpcCommand;
    await assert.rejects(ec2.send(new Command(input as never)), isNotFound, action);
  }
});

test('a request is sent again if EC2 denied it before it saw the tags of a new resource', async (t) => {
  const { ec2 } = workers.aws;
  const TagSpecifications = [{ ResourceType: 'vpc', Tags: OWN }];
  const { VpcId } = (
    await ec2.send(new EC2.CreateVpcCommand({ CidrBlock: '10.7.0.0/16', TagSpecifications }))
  ).Vpc;
  const effect = {
    kind: 'error',
    code: 'UnauthorizedOperation',
    status: 403,
    message: `on resource: vpc/${VpcId}`,
  };
  await cloud.front.fault({ match: { service: 'ec2', action: 'DeleteVpc', times: 1 }, effect });
  t.after(() => cloud.front.clearFaults());
  assert.equal(await errorCodeOf(ec2.send(new EC2.DeleteVpcCommand({ VpcId }))), 'no error');
});

test('terminating an untagged instance is denied while it runs, and "not found" once it is terminated', async () => {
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
  assert.equal(await errorCodeOf(ec2.send(terminate())), 'UnauthorizedOperation');
  await admin.send(terminate());
  await untilValue(async () => (await errorCodeOf(ec2.send(terminate()))) === 'InvalidInstanceID.NotFound');
});

suite('AWS calls other services as the caller', () => {
  const ofCluster = [{ Key: clusterTag(domain), Value: 'owned' }];
  let controller: WorkerAwsClients;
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
    const plan = {
      roleName: 'controllers',
      statements: controllerPolicyStatements(CLOUD_ROLES, place, domain),
    };
    await handlerRunner(
      'role',
      roleHandler(cloud.clients, { permissionsBoundary: permissionsBoundaryArn(place) }),
    ).create({ owner: uniqueOwner(), plan });
    const credentials = instanceCredentials(cloud.front, plan.roleName);
    controller = createAwsClients({ ...cloud.aws, credentials, requestTimeoutMs: 60_000 });
  });
  after(() => {
    for (const client of Object.values(controller)) client.destroy();
  });

  test('the cloud controller creates the first load balancer of an account', async () => {
    const balancer = { Name: 'k8s', Type: 'network' as const, Subnets: [SubnetId], Tags: ofCluster };
    assert.equal(await errorCodeOf(controller.elb.send(new CreateLoadBalancerCommand(balancer))), 'no error');
    const group = { Name: 'k8s', VpcId, Protocol: 'TCP' as const, Port: 80, Tags: ofCluster };
    assert.equal(await errorCodeOf(controller.elb.send(new CreateTargetGroupCommand(group))), 'no error');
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
    assert.equal(await errorCodeOf(elb.send(new CreateLoadBalancerCommand(balancer))), 'no error');
  });

  test('the aws worker and the EBS driver create volumes with a customer managed key', async () => {
    for (const { ec2 } of [workers.aws ?? assert.fail(), controller]) {
      const command = new EC2.CreateVolumeCommand({
        AvailabilityZone: cloud.zoneA,
        Size: 8,
        Encrypted: true,
        KmsKeyId,
        TagSpecifications: [
          { ResourceType: 'volume', Tags: [...ofCluster, ...(ec2 === controller.ec2 ? [] : OWN)] },
        ],
      });
      assert.equal(await errorCodeOf(ec2.send(command)), 'no error');
    }
  });
});

test('a second IAM evaluator agrees with every authorization above', async () => {
  await assertEvaluatorsAgree(decisions, 100);
});
