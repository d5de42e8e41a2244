/** The `aws` role against resources that are not a zone's: another team's, and the control plane's. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { EC2 } from '@aws-sdk/client-ec2';
import { Route53 } from '@aws-sdk/client-route-53';
import { S3 } from '@aws-sdk/client-s3';
import { createIamRolesForTemporalWorkers, setAllowedNetworks } from '../../sandbox/worker-roles.ts';
import { ACCOUNT, errorCodeOf, instanceCredentials, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud } from './emulator.ts';

const place = { region: REGION, accountId: ACCOUNT, bucket: 'zone-store', domain: 'prod.example.com' };
const OWN = ['zonewright:operation'];
let cloud, asWorker, admin, worker, own, foreign, controlPlane;

const tagged = (keys, ...types) => ({
  TagSpecifications: types.map((ResourceType) => ({
    ResourceType,
    Tags: keys.map((Key) => ({ Key, Value: 'x' })),
  })),
});

const launch = (keys, { SubnetId, GroupId }) => ({
  ImageId: cloud.front.sourceImageId,
  MinCount: 1,
  MaxCount: 1,
  SubnetId,
  SecurityGroupIds: [GroupId],
  ...tagged(keys, 'instance', 'volume', 'network-interface'),
});

async function createNetwork(CidrBlock, keys) {
  const { VpcId } = (await admin.createVpc({ CidrBlock, ...tagged(keys, 'vpc') })).Vpc;
  const { SubnetId } = (await admin.createSubnet({ VpcId, CidrBlock, ...tagged(keys, 'subnet') })).Subnet;
  const { RouteTableId } = (await admin.createRouteTable({ VpcId, ...tagged(keys, 'route-table') }))
    .RouteTable;
  const { InternetGatewayId } = (await admin.createInternetGateway(tagged(keys, 'internet-gateway')))
    .InternetGateway;
  await admin.attachInternetGateway({ VpcId, InternetGatewayId });
  const { GroupId } = await admin.createSecurityGroup({
    VpcId,
    GroupName: 'g',
    Description: 'g',
    ...tagged(keys, 'security-group'),
  });
  const [{ InstanceId }] = (await admin.runInstances(launch(keys, { SubnetId, GroupId }))).Instances;
  const { VolumeId } = await admin.createVolume({
    AvailabilityZone: cloud.zoneA,
    Size: 1,
    ...tagged(keys, 'volume'),
  });
  const { AllocationId } = await admin.allocateAddress(tagged(keys, 'elastic-ip'));
  const { NetworkInterfaceId } = (
    await admin.createNetworkInterface({ SubnetId, ...tagged(keys, 'network-interface') })
  ).NetworkInterface;
  const [acl] = (await admin.describeNetworkAcls({ Filters: [{ Name: 'vpc-id', Values: [VpcId] }] }))
    .NetworkAcls;
  const associations = {
    address: await admin.associateAddress({ AllocationId, NetworkInterfaceId }),
    table: await admin.associateRouteTable({ RouteTableId, SubnetId }),
    acl: { AssociationId: acl.Associations[0].NetworkAclAssociationId, NetworkAclId: acl.NetworkAclId },
  };
  return { VpcId, SubnetId, RouteTableId, InternetGatewayId, GroupId, InstanceId, VolumeId, associations };
}

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(place.bucket);
  await createIamRolesForTemporalWorkers(cloud.aws, place);
  asWorker = { ...cloud.aws, credentials: instanceCredentials(cloud.front, 'zonewright-worker-aws') };
  [admin, worker] = [new EC2(cloud.aws), new EC2(asWorker)];
  own = await createNetwork('10.1.0.0/24', OWN);
  foreign = await createNetwork('10.2.0.0/24', ['team']);
  controlPlane = await createNetwork('10.3.0.0/24', [...OWN, 'zonewright:control-plane']);
});
after(() => cloud.stop());

async function isAllowed(call, input) {
  const code = await errorCodeOf(worker[call]({ ...input, DryRun: true }));
  assert.match(code, /^(DryRun|Unauthorized)Operation$/);
  return code === 'DryRunOperation';
}

const CALLS = {
  associateRouteTable: ({ SubnetId }) => ({ SubnetId, RouteTableId: own.RouteTableId }),
  attachVolume: ({ VolumeId }) => ({ VolumeId, InstanceId: own.InstanceId }),
  authorizeSecurityGroupIngress: ({ GroupId }) => ({ GroupId }),
  createImage: ({ InstanceId }) => ({ InstanceId, ...tagged(OWN, 'image', 'snapshot') }),
  createRoute: ({ RouteTableId }) => ({ RouteTableId }),
  createSubnet: ({ VpcId }) => ({ VpcId, ...tagged(OWN, 'subnet') }),
  createTags: ({ VpcId }) => ({ Resources: [VpcId], Tags: [{ Key: OWN[0], Value: 'x' }] }),
  deleteRoute: ({ RouteTableId }) => ({ RouteTableId }),
  deleteTags: ({ InstanceId }) => ({ Resources: [InstanceId] }),
  detachInternetGateway: ({ VpcId, InternetGatewayId }) => ({ VpcId, InternetGatewayId }),
  disassociateAddress: ({ associations }) => associations.address,
  disassociateRouteTable: ({ associations }) => associations.table,
  getConsoleOutput: ({ InstanceId }) => ({ InstanceId }),
  modifyInstanceAttribute: ({ InstanceId }) => ({ InstanceId }),
  replaceNetworkAclAssociation: ({ associations }) => associations.acl,
  revokeSecurityGroupEgress: ({ GroupId }) => ({ GroupId }),
  runInstances: (network) => launch(OWN, network),
  terminateInstances: ({ InstanceId }) => ({ InstanceIds: [InstanceId] }),
};

for (const [call, inputFor] of Object.entries(CALLS))
  test(`${call} is allowed only on a zone's resources`, async () => {
    const decisions = [own, foreign, controlPlane].map((network) => isAllowed(call, inputFor(network)));
    assert.deepEqual(await Promise.all(decisions), [true, false, false]);
  });

test('connections need the ids that were named, and a request of another team is never accepted', async () => {
  const { TransitGatewayId } = (await admin.createTransitGateway({})).TransitGateway;
  const peering = { VpcId: own.VpcId, PeerVpcId: foreign.VpcId, ...tagged(OWN, 'vpc-peering-connection') };
  const ours = await admin.createVpcPeeringConnection(peering);
  const theirs = await admin.createVpcPeeringConnection({
    VpcId: controlPlane.VpcId,
    PeerVpcId: foreign.VpcId,
  });
  const decisions = () =>
    Promise.all([
      isAllowed('createVpcPeeringConnection', peering),
      isAllowed('acceptVpcPeeringConnection', ours.VpcPeeringConnection),
      isAllowed('createRoute', { RouteTableId: foreign.RouteTableId }),
      isAllowed('createTransitGatewayVpcAttachment', {
        VpcId: own.VpcId,
        SubnetIds: [own.SubnetId],
        TransitGatewayId,
        ...tagged(OWN, 'transit-gateway-attachment'),
      }),
    ]);
  await setAllowedNetworks(cloud.aws, place, ['vpc-00000000', 'rtb-00000000', 'tgw-00000000']);
  assert.deepEqual(await decisions(), [false, false, false, false]);
  await setAllowedNetworks(cloud.aws, place, [foreign.VpcId, foreign.RouteTableId, TransitGatewayId]);
  assert.deepEqual(await decisions(), [true, true, true, true]);
  assert.equal(await isAllowed('acceptVpcPeeringConnection', theirs.VpcPeeringConnection), false);
  assert.equal(await isAllowed('createSubnet', CALLS.createSubnet(foreign)), false);
});

test("only DNS records in the environment's domain can be changed", async () => {
  const { HostedZone } = await new Route53(cloud.aws).createHostedZone({
    Name: 'example.com',
    CallerReference: 'a',
  });
  const change = (...names) => {
    const Changes = names.map((Name) => ({
      Action: 'UPSERT',
      ResourceRecordSet: { Name, Type: 'A', TTL: 60, ResourceRecords: [{ Value: '192.0.2.1' }] },
    }));
    return errorCodeOf(
      new Route53(asWorker).changeResourceRecordSets({
        HostedZoneId: HostedZone.Id,
        ChangeBatch: { Changes },
      }),
    );
  };
  assert.equal(await change('prod.example.com.', '*.prod.example.com'), 'no error');
  assert.equal(await change('prod.example.com', 'www.example.com'), 'AccessDenied');
  assert.equal(await change('preprod.example.com'), 'AccessDenied');
});

test("the control plane's folder can be neither read, written nor copied", async () => {
  const object = { Bucket: place.bucket, Key: 'control-plane/context' };
  await new S3({ ...cloud.aws, forcePathStyle: true }).putObject({ ...object, Body: 'text' });
  const s3 = new S3({ ...asWorker, forcePathStyle: true });
  const copy = { ...object, Key: 'zones/copy', CopySource: `${object.Bucket}/${object.Key}` };
  const calls = [
    s3.getObject(object),
    s3.putObject({ ...object, Body: 'other' }),
    s3.deleteObject(object),
    s3.copyObject(copy),
  ];
  for (const code of await Promise.all(calls.map(errorCodeOf))) assert.equal(code, 'AccessDenied');
});
