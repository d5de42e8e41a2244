import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import {
  CreateSecurityGroupCommand,
  CreateSubnetCommand,
  CreateVpcCommand,
  DeregisterImageCommand,
  DescribeImagesCommand,
  DescribeInstanceAttributeCommand,
  DescribeInstancesCommand,
  DescribeSnapshotsCommand,
  DescribeSubnetsCommand,
  DescribeVolumesCommand,
  ModifyInstanceAttributeCommand,
  StopInstancesCommand,
  type EC2Client,
  type Image,
} from '@aws-sdk/client-ec2';
import { CreateRoleCommand, GetRolePolicyCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { saveConsoleOutput } from '../../activities/image/bake-mutations.ts';
import { toAwsTagList } from '../../activities/cloud/aws/tags.ts';
import {
  elasticIpAssociationHandler,
  elasticIpHandler,
  networkInterfaceHandler,
} from '../../activities/network/address-handlers.ts';
import { imageHandler, imageVerificationHandler } from '../../activities/image/image-handlers.ts';
import { dataVolumeHandler, instanceHandler } from '../../activities/machine/instance-handlers.ts';
import { IAM_PATH, instanceProfileHandler, roleHandler } from '../../activities/iam/role-handlers.ts';
import { internetGatewayHandler } from '../../activities/network/vpc-handlers.ts';
import { stepIdempotencyToken } from '../../activities/runtime/handler-context.ts';
import { imageQueries } from '../../activities/image/image-queries.ts';
import { instanceQueries } from '../../activities/machine/machine-queries.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { deleteUntilGone, handlerRunner, inActivity, uniqueOwner, retryActivity } from './run-handler.ts';
import { untilValue } from '../waiting.ts';

const signal = new AbortController().signal;
const contextOf = (owner: Owner, attempt: number) => ({
  owner,
  token: stepIdempotencyToken(owner),
  tags: ownerTags(owner, attempt),
  signal,
});

suite('resource handlers for machines', () => {
  let cloud: Cloud;
  let plan: PlanOf<'instance'>;

  before(async () => {
    cloud = await startCloud();
    const { ec2 } = cloud.clients;
    const VpcId = (await ec2.send(new CreateVpcCommand({ CidrBlock: '10.8.0.0/16' }))).Vpc?.VpcId ?? '';
    const { Subnet } = await ec2.send(new CreateSubnetCommand({ VpcId, CidrBlock: '10.8.0.0/24' }));
    const gateways = handlerRunner('internet-gateway', internetGatewayHandler(cloud.clients));
    await gateways.create({ owner: uniqueOwner('igw'), plan: { vpcId: VpcId } });
    const group = new CreateSecurityGroupCommand({ VpcId, GroupName: 'machines', Description: 'test' });
    const { GroupId } = await ec2.send(group);
    const role = handlerRunner('role', roleHandler(cloud.clients));
    await role.create({ owner: uniqueOwner('role'), plan: { roleName: 'machine', statements: [] } });
    const profile = handlerRunner('instance-profile', instanceProfileHandler(cloud.clients));
    const profilePlan = { profileName: 'machine', roleName: 'machine' };
    await profile.create({ owner: uniqueOwner('profile'), plan: profilePlan });
    plan = {
      imageId: cloud.front.sourceImageId,
      instanceType: 't3.micro',
      subnetId: Subnet?.SubnetId ?? '',
      publicIp: false,
      securityGroupIds: [GroupId ?? ''],
      profileName: 'machine',
      userData: '#cloud-config\n',
      shutdownBehavior: 'stop',
      sourceDestCheck: false,
      metadataHopLimit: 1,
    };
  });
  after(() => cloud.stop());

  test('adopts a role that a crash left without its policy, and adds the policy', async () => {
    const handler = roleHandler(cloud.clients);
    const role = handlerRunner('role', handler);
    const statements = [
      {
        Effect: 'Allow' as const,
        Action: ['s3:GetObject'],
        Resource: ['arn:aws:s3:::store/machines/${aws:userid}/*'],
      },
    ];
    const input = { owner: uniqueOwner('role'), plan: { roleName: 'zone03-worker', statements } };
    const bare = await handler.create(input.plan, contextOf(input.owner, 1));
    assert.deepEqual(await role.create(input, { attempt: 2 }), bare);
    assert.deepEqual(await role.create(input), bare);
    assert.match(bare.arn, new RegExp(`role${IAM_PATH}zone03-worker$`));
    const command = new GetRolePolicyCommand({ RoleName: 'zone03-worker', PolicyName: 'zonewright' });
    const { PolicyDocument = '' } = await cloud.clients.iam.send(command);
    assert.deepEqual(JSON.parse(decodeURIComponent(PolicyDocument)).Statement, statements);
    const other = { ...input, plan: { ...input.plan, statements: [] } };
    await assert.rejects(role.create(other), /policy is /);
    await role.delete(other);
    assert.equal((await role.describe(input)).length, 1);
    const scope = { zone: 'zone03', environment: 'prod.example.com' };
    assert.ok(handler.leftovers !== 'with its parent');
    const left = await handler.leftovers(scope, { signal });
    assert.deepEqual(left.find(({ id }) => id === bare.id)?.step, 'role');
    await role.delete(input);
    await role.delete(input);
    assert.deepEqual(await role.describe(input), []);
  });

  test("writes no wildcard for the type of a load balancer's ARN, and accepts the policy of an earlier version", async () => {
    const role = handlerRunner('role', roleHandler(cloud.clients));
    const arn = 'arn:aws:elasticloadbalancing:us-east-1:123456789012:*';
    const statements = [
      { Effect: 'Allow' as const, Action: ['elasticloadbalancing:AddTags'], Resource: [`${arn}/*`] },
    ];
    const input = { owner: uniqueOwner('role'), plan: { roleName: 'zone03-controllers', statements } };
    const named = { RoleName: input.plan.roleName, PolicyName: 'zonewright' };
    const ref = await role.create(input);
    const { PolicyDocument = '' } = await cloud.clients.iam.send(new GetRolePolicyCommand(named));
    assert.deepEqual(JSON.parse(decodeURIComponent(PolicyDocument)).Statement[0].Resource, [arn]);
    const earlier = JSON.stringify({ Version: '2012-10-17', Statement: statements });
    await cloud.clients.iam.send(new PutRolePolicyCommand({ ...named, PolicyDocument: earlier }));
    assert.deepEqual(await role.create(input), ref);
    await role.delete(input);
  });

  test('neither adopts nor deletes a role with the same name and tags but another path', async () => {
    const role = handlerRunner('role', roleHandler(cloud.clients));
    const input = { owner: uniqueOwner('role'), plan: { roleName: 'planted', statements: [] } };
    const command = new CreateRoleCommand({
      RoleName: 'planted',
      AssumeRolePolicyDocument: JSON.stringify({
        Version: '2012-10-17',
        Statement: [{ Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' }],
      }),
      Tags: toAwsTagList(ownerTags(input.owner, 1)),
    });
    await cloud.clients.iam.send(command);
    await assert.rejects(role.create(input), { type: 'ForeignResource' });
    await role.delete(input);
    assert.equal((await role.describe(input)).length, 1);
  });

  test('adds the role to an instance profile that a crash left empty', async () => {
    const handler = instanceProfileHandler(cloud.clients);
    const profile = handlerRunner('instance-profile', handler);
    const input = {
      owner: uniqueOwner('profile'),
      plan: { profileName: 'zone03-worker', roleName: 'machine' },
    };
    const empty = await handler.create(input.plan, contextOf(input.owner, 1));
    assert.deepEqual(await profile.create(input, { attempt: 2 }), empty);
    assert.deepEqual(await profile.create(input), empty);
    const other = { ...input, plan: { ...input.plan, roleName: 'another' } };
    await assert.rejects(profile.create(other), /role is machine, planned another/);
    await profile.delete(input);
    await profile.delete(input);
    assert.deepEqual(await profile.describe(input), []);
  });

  test('retries a launch within the attempt while its instance profile is still propagating', async (t) => {
    const instance = handlerRunner('instance', instanceHandler(cloud.clients));
    const input = { owner: uniqueOwner('early'), plan };
    const message = 'Invalid IAM Instance Profile name';
    t.after(() => cloud.front.clearFaults());
    await cloud.front.fault({
      match: { service: 'ec2', action: 'RunInstances', times: 2 },
      effect: { kind: 'error', code: 'InvalidParameterValue', message },
    });
    await assert.rejects(instance.create(input, { age: 60_000 }), { type: 'NotYet' });
    assert.match((await instance.create(input)).id, /^i-/);
    await deleteUntilGone(instance.delete, input);
  });

  test('launches an instance with the planned tenancy', async () => {
    const instance = handlerRunner('instance', instanceHandler(cloud.clients));
    const input = { owner: uniqueOwner('dedicated'), plan: { ...plan, tenancy: 'dedicated' as const } };
    const ref = await retryActivity(() => instance.create(input));
    const { Reservations } = await cloud.clients.ec2.send(
      new DescribeInstancesCommand({ InstanceIds: [ref.id] }),
    );
    assert.equal(Reservations?.[0]?.Instances?.[0]?.Placement?.Tenancy, 'dedicated');
    await deleteUntilGone(instance.delete, input);
  });

  test('creates an instance once, as planned, and waits for its termination on delete', async () => {
    const instance = handlerRunner('instance', instanceHandler(cloud.clients));
    const input = { owner: uniqueOwner('instance'), plan: { ...plan, privateIp: '10.8.0.10' } };
    const ref = await instance.create(input);
    assert.equal(ref.privateIp, '10.8.0.10');
    assert.match(ref.networkInterfaceId, /^eni-/);
    assert.deepEqual(await instance.create(input, { attempt: 2 }), ref);
    await retryActivity(() => instance.ready({ ...input, known: ref }));
    const command = new DescribeInstanceAttributeCommand({
      InstanceId: ref.id,
      Attribute: 'sourceDestCheck',
    });
    assert.equal((await cloud.clients.ec2.send(command)).SourceDestCheck?.Value, false);
    const other = { ...input, plan: { ...plan, privateIp: '10.8.0.11' } };
    await assert.rejects(instance.create(other), /address is 10.8.0.10, planned 10.8.0.11/);
    await instance.delete(other);
    assert.equal((await instance.describe(input)).length, 1);
    await deleteUntilGone(instance.delete, input);
    await deleteUntilGone(instance.delete, input);
    assert.deepEqual(await instance.describe(input), []);
    await assert.rejects(instance.ready({ ...input, known: ref }), { type: 'MachineFailed' });
  });

  test('creates one instance for two requests with the same client token', async () => {
    const handler = instanceHandler(cloud.clients);
    const owner = uniqueOwner('instance');
    const refs = await Promise.all([1, 2].map(() => handler.create(plan, contextOf(owner, 1))));
    assert.equal(refs[0]?.id, refs[1]?.id);
    await deleteUntilGone(handlerRunner('instance', handler).delete, { owner, plan });
  });

  test('reports an instance that was terminated before its step returned, so that a retry launches another', async () => {
    const handler = instanceHandler(cloud.clients);
    const instance = handlerRunner('instance', handler);
    const input = { owner: uniqueOwner('lost'), plan };
    const lost = await instance.create(input);
    await handler.remove(lost, plan, contextOf(input.owner, 1));
    await assert.rejects(instance.create(input, { attempt: 2 }), { type: 'MachineFailed' });
    const next = await instance.create({ ...input, owner: { ...input.owner, incarnation: 2 } });
    assert.notEqual(next.id, lost.id);
  });

  test('sends the same RunInstances request in every attempt', async () => {
    const sent: unknown[] = [];
    const handler = instanceHandler({
      ec2: {
        send: (command: { input: unknown }) => {
          sent.push(command.input);
          return Promise.reject(Object.assign(new Error('lost'), { name: 'TimeoutError' }));
        },
      } as never,
      s3: cloud.clients.s3,
    });
    const instance = handlerRunner('instance', {
      ...handler,
      describe: () => Promise.resolve([]),
    });
    const input = { owner: uniqueOwner('instance'), plan };
    await assert.rejects(instance.create(input, { attempt: 1 }), { type: 'CloudUnavailable' });
    await assert.rejects(instance.create(input, { attempt: 2 }), { type: 'CloudUnavailable' });
    assert.equal(sent.length, 2);
    assert.deepEqual(sent[0], sent[1]);
    assert.equal((sent[0] as { ClientToken: string }).ClientToken.length, 64);
  });

  test('associates an Elastic IP once and never takes it from another network interface', async () => {
    const addresses = handlerRunner('elastic-ip', elasticIpHandler(cloud.clients));
    const associations = handlerRunner('elastic-ip-association', elasticIpAssociationHandler(cloud.clients));
    const instance = handlerRunner('instance', instanceHandler(cloud.clients));
    const machine = { owner: uniqueOwner('instance'), plan };
    const { id: instanceId, networkInterfaceId } = await instance.create(machine);
    // EC2 refuses to associate an address with an instance that is still pending.
    const checks = instanceQueries(cloud.clients, { pollMs: 10 });
    await retryActivity(() => inActivity(() => checks['instance.state']({ instanceId, until: 'running' })));
    const address = { owner: uniqueOwner('eip'), plan: {} };
    const { id: allocationId } = await addresses.create(address);
    const input = { owner: uniqueOwner('association'), plan: { allocationId, networkInterfaceId } };
    const ref = await associations.create(input);
    assert.deepEqual(await associations.create(input), ref);
    const other = { ...input, plan: { allocationId, networkInterfaceId: 'eni-0' } };
    await assert.rejects(associations.create(other), { type: 'ForeignResource' });
    await associations.delete(other);
    assert.equal((await associations.describe(input)).length, 1);
    await associations.delete(input);
    await associations.delete(input);
    await addresses.delete(address);
    await deleteUntilGone(instance.delete, machine);
  });

  test("keeps a machine's network interface and data volume for its replacement", async () => {
    const { clients, front } = cloud;
    const instances = handlerRunner('instance', instanceHandler(clients));
    const interfaces = handlerRunner('network-interface', networkInterfaceHandler(clients));
    const volumes = handlerRunner('data-volume', dataVolumeHandler(clients));
    const { subnetId, securityGroupIds } = plan;
    const { Subnets } = await clients.ec2.send(new DescribeSubnetsCommand({ SubnetIds: [subnetId] }));
    const interfaceInput = {
      owner: uniqueOwner('interface'),
      plan: { subnetId, securityGroupIds, privateIp: '10.8.0.40' },
    };
    const disk = {
      owner: uniqueOwner('volume'),
      plan: {
        availabilityZone: Subnets?.[0]?.AvailabilityZone ?? '',
        encrypted: true,
        volume: { sizeGib: 8, type: 'io2' as const, iops: 500 },
      },
    };
    const networkInterface = await interfaces.create(interfaceInput);
    const volume = await volumes.create(disk);
    assert.deepEqual(await interfaces.create(interfaceInput), networkInterface);
    assert.deepEqual(await volumes.create(disk), volume);
    await retryActivity(() => volumes.ready({ ...disk, known: volume }));
    const slot = { ...plan, networkInterfaceId: networkInterface.id, volumeId: volume.id };
    const ids: string[] = [];
    for (const name of ['first', 'second']) {
      const machine = { owner: uniqueOwner(name), plan: { ...slot, privateIp: '10.8.0.40' } };
      // EC2 cannot attach a volume to a pending instance, so the activity is retried.
      const { id, privateIp } = await retryActivity((attempt) => instances.create(machine, { attempt }));
      assert.equal(privateIp, '10.8.0.40');
      ids.push(id);
      await untilValue(async () => front.machines.attached.length === ids.length);
      // Attached resources cannot be deleted, and are not leftovers of the instance's operation.
      await assert.rejects(volumes.delete(disk), { type: 'NotYet' });
      await assert.rejects(interfaces.delete(interfaceInput), { type: 'NotYet' });
      const scope = { operation: machine.owner.operation };
      for (const { effect: handler } of [volumes, interfaces]) {
        assert.ok(handler.leftovers !== 'with its parent');
        assert.deepEqual(await handler.leftovers(scope, { signal }), []);
      }
      await deleteUntilGone(instances.delete, machine);
    }
    assert.deepEqual(
      front.machines.attached,
      ids.map((id) => `${volume.id} 8 ${id}`),
    );
    await deleteUntilGone(volumes.delete, disk);
    await deleteUntilGone(interfaces.delete, interfaceInput);
    assert.deepEqual([await volumes.describe(disk), await interfaces.describe(interfaceInput)], [[], []]);
    assert.ok(front.machines.removed.includes(volume.id));
  });

  test('creates an image from a stopped instance, verifies and finds it, and deletes it with its snapshots', async () => {
    const { ec2 } = cloud.clients;
    const instances = handlerRunner('instance', instanceHandler(cloud.clients));
    const images = handlerRunner('image', imageHandler(cloud.clients));
    const verifications = handlerRunner('image-verification', imageVerificationHandler(cloud.clients));
    const machine = {
      owner: uniqueOwner('instance'),
      plan: {
        ...plan,
        root: { encrypted: true, volume: { sizeGib: 20, type: 'gp3' as const, iops: 4_000 } },
      },
    };
    const { id: instanceId } = await instances.create(machine);
    const attached = { Filters: [{ Name: 'attachment.instance-id', Values: [instanceId] }] };
    const { Volumes = [] } = await ec2.send(new DescribeVolumesCommand(attached));
    assert.deepEqual(
      Volumes.map(({ Size, Encrypted }) => [Size, Encrypted]),
      [[20, true]],
    );
    const checks = instanceQueries(cloud.clients, { pollMs: 10 });
    const state = (until: 'stopped' | 'running') =>
      inActivity(() => checks['instance.state']({ instanceId, until }));
    await assert.rejects(state('stopped'), { type: 'NotYet' });
    await ec2.send(new StopInstancesCommand({ InstanceIds: [instanceId] }));
    assert.equal((await retryActivity(() => state('stopped'))).state, 'stopped');
    const input = {
      owner: uniqueOwner('image'),
      plan: {
        instanceId,
        imageName: 'zonewright-zone-0123',
        description: 'a zone image',
        lineage: { 'zonewright:recipe': 'zone' },
      },
    };
    const ref = await images.create(input);
    assert.deepEqual(await images.create(input), ref);
    await retryActivity(() => images.ready({ ...input, known: ref }));
    const [found] = await images.describe(input);
    const snapshotIds = found?.ref.snapshotIds ?? [];
    assert.ok(snapshotIds.length > 0);
    const image = await imageOf(ec2, ref.id);
    assert.ok(image?.BlockDeviceMappings?.every(({ Ebs }) => Ebs?.Encrypted === true));
    const find = (digest: string) => inActivity(() => imageQueries(cloud.clients)['image.find']({ digest }));
    assert.equal(await find('abc'), undefined);
    const verification = {
      owner: uniqueOwner('verification'),
      plan: { imageId: ref.id, digest: 'abc', imdsV2Only: true },
    };
    await verifications.create(verification);
    await verifications.create(verification);
    assert.equal((await imageOf(ec2, ref.id))?.ImdsSupport, 'v2.0');
    assert.equal((await find('abc'))?.id, ref.id);
    const other = { ...verification, plan: { ...verification.plan, digest: 'xyz' } };
    await assert.rejects(verifications.create(other), { type: 'ForeignResource' });
    await verifications.delete(other);
    assert.equal((await find('abc'))?.id, ref.id);
    await verifications.delete(verification);
    await verifications.delete(verification);
    assert.equal(await find('abc'), undefined);
    await deleteUntilGone(images.delete, input);
    await images.delete(input);
    const { Snapshots = [] } = await ec2.send(new DescribeSnapshotsCommand({ OwnerIds: ['self'] }));
    assert.ok(Snapshots.every(({ SnapshotId }) => !snapshotIds.includes(SnapshotId ?? '')));
    await deleteUntilGone(instances.delete, machine);
  });

  test('deletes snapshots that a crash left after their image was deregistered', async () => {
    const { ec2 } = cloud.clients;
    const instances = handlerRunner('instance', instanceHandler(cloud.clients));
    const images = handlerRunner('image', imageHandler(cloud.clients));
    const machine = { owner: uniqueOwner('instance'), plan };
    const builder = await instances.create(machine);
    // EC2 cannot create an image from a pending instance.
    await retryActivity(() => instances.ready({ ...machine, known: builder }));
    const input = {
      owner: uniqueOwner('image'),
      plan: {
        instanceId: builder.id,
        imageName: 'zonewright-zone-4567',
        description: 'a zone image',
        lineage: {},
      },
    };
    const { id } = await images.create(input);
    await ec2.send(new DeregisterImageCommand({ ImageId: id }));
    const orphans = (await images.describe(input)).filter(({ ref }) => ref.id.startsWith('snap-'));
    assert.equal(orphans.length, 1);
    assert.equal(orphans[0]?.leaving, true);
    await deleteUntilGone(images.delete, input);
    assert.deepEqual(await images.describe(input), []);
    await deleteUntilGone(instances.delete, machine);
  });

  test('treats a builder that already powered itself off as ready, unless shutdown should terminate it', async () => {
    const instance = handlerRunner('instance', instanceHandler(cloud.clients));
    const { machines } = cloud.front;
    const builder = { owner: uniqueOwner('builder'), plan };
    const ref = await instance.create(builder);
    await retryActivity(() => instance.ready({ ...builder, known: ref }));
    machines.exit(ref.id, 'poweroff');
    const checks = instanceQueries(cloud.clients, { pollMs: 10 });
    const stopped = await retryActivity(() =>
      inActivity(() => checks['instance.state']({ instanceId: ref.id, until: 'stopped' })),
    );
    assert.equal(stopped.code, 'Client.InstanceInitiatedShutdown');
    await instance.ready({ ...builder, known: ref });
    const terminating = { ...builder, plan: { ...plan, shutdownBehavior: 'terminate' as const } };
    await assert.rejects(instance.ready({ ...terminating, known: ref }), { type: 'MachineFailed' });
    await deleteUntilGone(instance.delete, builder);
  });

  test('deletes a recorded instance even if it was modified externally', async () => {
    const { ec2 } = cloud.clients;
    const instances = handlerRunner('instance', instanceHandler(cloud.clients));
    const machine = { owner: uniqueOwner('instance'), plan };
    const known = await instances.create(machine);
    const { Subnets } = await ec2.send(new DescribeSubnetsCommand({ SubnetIds: [plan.subnetId] }));
    const { GroupId = '' } = await ec2.send(
      new CreateSecurityGroupCommand({
        VpcId: Subnets?.[0]?.VpcId,
        GroupName: 'by-hand',
        Description: 'test',
      }),
    );
    await ec2.send(new ModifyInstanceAttributeCommand({ InstanceId: known.id, Groups: [GroupId] }));
    assert.match((await instances.describe(machine))[0]?.mismatch[0] ?? '', /^security groups is/);
    await deleteUntilGone(instances.delete, { ...machine, known });
    const { Reservations } = await ec2.send(new DescribeInstancesCommand({ InstanceIds: [known.id] }));
    assert.equal(Reservations?.[0]?.Instances?.[0]?.State?.Name, 'terminated');
  });

  test('saves the console output in the zone store', async () => {
    const { ec2, s3 } = cloud.clients;
    await cloud.bucket('console');
    const instances = handlerRunner('instance', instanceHandler(cloud.clients));
    const machine = { owner: uniqueOwner('instance'), plan };
    const { id: instanceId } = await instances.create(machine);
    const store = { bucket: 'console', key: 'bakes/1/console.txt' };
    const checks = instanceQueries(cloud.clients, { pollMs: 10 });
    const printed = await saveConsoleOutput(cloud.clients, instanceId, store, signal);
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: store.bucket, Key: store.key }));
    assert.ok((await Body?.transformToString())?.includes(printed));
    await deleteUntilGone(instances.delete, machine);
    const { Reservations } = await ec2.send(new DescribeInstancesCommand({ InstanceIds: [instanceId] }));
    assert.equal(Reservations?.[0]?.Instances?.[0]?.State?.Name, 'terminated');
    const gone = inActivity(() => checks['instance.state']({ instanceId, until: 'stopped' }));
    await assert.rejects(gone, { type: 'MachineFailed' });
  });
});

async function imageOf(ec2: EC2Client, id: string): Promise<Image | undefined> {
  return (await ec2.send(new DescribeImagesCommand({ ImageIds: [id] }))).Images?.[0];
}
