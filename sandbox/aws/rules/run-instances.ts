/**
 * Implements RunInstances: validates the request as AWS does, creates the emulator's record, then boots a machine.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_RunInstances.html
 */
import { claimPrivateAddress, findUnusedElasticIp } from '../ec2/addresses.ts';
import {
  AwsError,
  deleteParams,
  ec2Response,
  parseListParameter,
  parseStructListParameter,
  parseTagSpecification,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import { ROOT_VOLUME_GIB, type StoredImage } from '../ec2/images.ts';
import { overlayTrackedInstanceState } from '../ec2/instance-view.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';
import { checkCapacity, checkVCpuQuota, isSpotLaunch } from '../ec2/capacity.ts';

/** EC2's limit on user data before base64: https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/user-data.html */
const MAX_USER_DATA_BYTES = 16 * 1024;

export function runInstancesEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'run-instances',
    actions: ['ec2:RunInstances'],
    async apply(call, next) {
      const image = await launchableImage(world, call);
      refuseLongUserData(call);
      const count = Number(call.params.get('MaxCount') ?? '1');
      const reservations: XmlObject[] = [];
      for (let i = 0; i < count; i++) reservations.push(await launchOne(world, call, next, image));
      const [first, ...others] = reservations;
      const instances = [first!, ...others].flatMap((each) => xmlItems(each, 'instancesSet'));
      return ec2Response(call, { ...first, requestId: call.id, instancesSet: { item: instances } });
    },
  };
}

async function launchableImage(world: SimulatedAccount, call: AwsCall): Promise<StoredImage> {
  const id = call.params.get('ImageId') ?? (await templateImage(world, call));
  if (id === undefined)
    throw new AwsError('MissingParameter', 'The request must contain the parameter ImageId');
  const image = world.images.image(id);
  if (image === undefined)
    throw new AwsError('InvalidAMIID.NotFound', `The image id '[${id}]' does not exist`);
  if (image.availableAt > Date.now()) {
    throw new AwsError('InvalidAMIID.Unavailable', `The image id '[${id}]' is not available`);
  }
  return image;
}

async function templateImage(world: SimulatedAccount, call: AwsCall): Promise<string | undefined> {
  const id = call.params.get('LaunchTemplate.LaunchTemplateId');
  const name = call.params.get('LaunchTemplate.LaunchTemplateName');
  if (id === null && name === null) return undefined;
  const found = await world.emulator.ec2('DescribeLaunchTemplateVersions', {
    ...(id === null ? { LaunchTemplateName: name ?? '' } : { LaunchTemplateId: id }),
    'LaunchTemplateVersion.1': call.params.get('LaunchTemplate.Version') ?? '$Default',
  });
  return xmlText(xmlItems(found, 'launchTemplateVersionSet')[0], 'launchTemplateData', 'imageId');
}

function refuseLongUserData(call: AwsCall): void {
  const size = Buffer.from(call.params.get('UserData') ?? '', 'base64').length;
  if (size <= MAX_USER_DATA_BYTES) return;
  throw new AwsError('InvalidParameterValue', `User data is limited to ${MAX_USER_DATA_BYTES} bytes`);
}

async function launchOne(
  world: SimulatedAccount,
  original: AwsCall,
  next: NextHandler,
  image: StoredImage,
): Promise<XmlObject> {
  const params = new URLSearchParams(original.params);
  params.set('ImageId', image.id);
  params.set('MinCount', '1');
  params.set('MaxCount', '1');
  const nicGiven = params.has('NetworkInterface.1.NetworkInterfaceId');
  await (nicGiven ? placeByInterface(world, params) : placeInSubnet(world, params));
  await refuseForeignGroups(world, params);
  const { type, vCpus, memoryMiB, disks } = await checkInstanceType(world, params, image);
  const encrypted = rootDevice(params, image);
  const wantsPublic = original.params.get('NetworkInterface.1.AssociatePublicIpAddress') === 'true';
  const publicIp = wantsPublic ? await findUnusedElasticIp(world) : undefined;
  if (image.imdsSupport === 'v2.0') applyImds(params);
  deleteParams(params, 'InstanceMarketOptions');
  const answer = await next({ ...original, params });
  const reservation = answer.document?.fields ?? {};
  const [instance] = xmlItems(reservation, 'instancesSet');
  const [nic] = xmlItems(instance, 'networkInterfaceSet');
  const interfaceId = xmlText(nic, 'networkInterfaceId') ?? '';
  const kept = params.get('NetworkInterface.1.DeleteOnTermination') === 'false';
  const token = params.get('ClientToken');
  const id = xmlText(instance, 'instanceId') ?? '';
  const diskIds = Array.from({ length: disks }, (_, at) => `${id}-${at}`);
  for (const disk of diskIds)
    await world.machines.volumes.attach(id, { id: disk, gib: 1, isEphemeral: true });
  world.instances.launch({
    id,
    imageId: image.id,
    layers: image.layers,
    encrypted,
    type,
    vCpus,
    memoryMiB,
    interfaceId,
    diskIds,
    isHollow: params.get('InstanceType') === world.instances.hollowType,
    isSpot: isSpotLaunch(original.params),
    tenancy: params.get('Placement.Tenancy') ?? 'default',
    rootDeviceName: image.rootDeviceName,
    ownInterfaceIds: nicGiven || kept ? [] : [interfaceId],
    privateIp: xmlText(nic, 'privateIpAddress') ?? xmlText(instance, 'privateIpAddress') ?? '',
    shutdownBehavior: params.get('InstanceInitiatedShutdownBehavior') === 'terminate' ? 'terminate' : 'stop',
    state: 'pending',
    ...(token === null ? {} : { clientToken: token }),
    ...(publicIp === undefined ? {} : { publicIp }),
  });
  await tagInterface(world, params, interfaceId);
  overlayTrackedInstanceState(world, instance!);
  return reservation;
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/configuring-IMDS-new-instances-ami-configuration.html */
function applyImds(params: URLSearchParams): void {
  if (!params.has('MetadataOptions.HttpTokens')) params.set('MetadataOptions.HttpTokens', 'required');
  if (!params.has('MetadataOptions.HttpPutResponseHopLimit'))
    params.set('MetadataOptions.HttpPutResponseHopLimit', '2');
}

async function tagInterface(
  world: SimulatedAccount,
  params: URLSearchParams,
  interfaceId: string,
): Promise<void> {
  const tags = Object.entries(parseTagSpecification(params, 'network-interface'));
  if (tags.length === 0) return;
  const named = tags.flatMap(([key, value], i) => [
    [`Tag.${i + 1}.Key`, key] as const,
    [`Tag.${i + 1}.Value`, value] as const,
  ]);
  await world.emulator.ec2('CreateTags', { 'ResourceId.1': interfaceId, ...Object.fromEntries(named) });
}

/** Fills in the defaults of the root volume's block device mapping. Returns whether the volume is encrypted. */
function rootDevice(params: URLSearchParams, image: StoredImage): boolean {
  const mappings = parseStructListParameter(params, 'BlockDeviceMapping');
  if (!mappings.some((each) => each.get('DeviceName') === image.rootDeviceName)) {
    mappings.unshift(new Map([['DeviceName', image.rootDeviceName]]));
  }
  let encrypted = image.encrypted;
  const volumeFields = ['Ebs.VolumeSize', 'Ebs.SnapshotId', 'NoDevice', 'VirtualName'];
  for (const mapping of mappings) {
    if (mapping.get('DeviceName') === image.rootDeviceName) continue;
    if (volumeFields.some((name) => mapping.has(name)))
      throw new AwsError(
        'Unsupported',
        'The sandbox launches instances with a root volume only: create other volumes separately and attach them after launch',
      );
    throw new AwsError('MissingParameter', 'The request must contain the parameter size or snapshotId');
  }
  deleteParams(params, 'BlockDeviceMapping');
  mappings.forEach((mapping, i) => {
    if (mapping.get('DeviceName') === image.rootDeviceName) {
      if (Number(mapping.get('Ebs.VolumeSize') ?? ROOT_VOLUME_GIB) < Number(ROOT_VOLUME_GIB)) {
        const message = `Volume is smaller than snapshot '${image.snapshotId}', expect size >= ${ROOT_VOLUME_GIB}GB`;
        throw new AwsError('InvalidBlockDeviceMapping', message);
      }
      encrypted ||= mapping.get('Ebs.Encrypted') === 'true';
      mapping.set('Ebs.Encrypted', String(encrypted));
      mapping.delete('Ebs.SnapshotId');
    }
    // By default only the root volume is deleted on termination:
    // https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/preserving-volumes-on-termination.html
    const deleteOnTermination = String(mapping.get('DeviceName') === image.rootDeviceName);
    const values = new Map([
      ['Ebs.VolumeSize', ROOT_VOLUME_GIB],
      ['Ebs.DeleteOnTermination', deleteOnTermination],
      ...mapping,
    ]);
    // The emulator drops the IOPS parameter and then rejects volume types that require it.
    if (values.get('Ebs.VolumeType')?.startsWith('io') === true) values.delete('Ebs.VolumeType');
    for (const [name, value] of values) params.set(`BlockDeviceMapping.${i + 1}.${name}`, value);
  });
  return encrypted;
}

/**
 * Rewrites the request to use an explicit network interface, with an address that the proxy picks or validates. The
 * emulator tracks only some of the addresses in use, and would otherwise never release this one.
 */
async function placeInSubnet(world: SimulatedAccount, params: URLSearchParams): Promise<void> {
  const nic = 'NetworkInterface.1.';
  for (const name of ['SubnetId', 'PrivateIpAddress']) {
    const value = params.get(name);
    params.delete(name);
    if (value !== null) params.set(nic + name, value);
  }
  parseListParameter(params, 'SecurityGroupId').forEach((id, i) =>
    params.set(`${nic}SecurityGroupId.${i + 1}`, id),
  );
  deleteParams(params, 'SecurityGroupId');
  params.delete(`${nic}AssociatePublicIpAddress`);
  const subnetId = params.get(`${nic}SubnetId`);
  if (subnetId === null)
    throw new AwsError('VPCIdNotSpecified', 'No default VPC for this user. Name a subnet.');
  const wanted = params.get(`${nic}PrivateIpAddress`) ?? undefined;
  params.set(`${nic}PrivateIpAddress`, await claimPrivateAddress(world, subnetId, wanted));
  params.set(`${nic}DeviceIndex`, '0');
  params.set(`${nic}AssociatePublicIpAddress`, 'false');
  if (!params.has(`${nic}DeleteOnTermination`)) params.set(`${nic}DeleteOnTermination`, 'true');
}

/** Places the instance in the availability zone of its existing network interface. Throws if that is in use. */
async function placeByInterface(world: SimulatedAccount, params: URLSearchParams): Promise<void> {
  const id = params.get('NetworkInterface.1.NetworkInterfaceId') ?? '';
  const found = await world.read('DescribeNetworkInterfaces', { 'NetworkInterfaceId.1': id });
  const [nic] = xmlItems(found, 'networkInterfaceSet');
  if (xmlText(nic, 'status') === 'in-use') {
    throw new AwsError('InvalidNetworkInterface.InUse', `Interface: [${id}] in use.`);
  }
  params.set('Placement.AvailabilityZone', xmlText(nic, 'availabilityZone') ?? '');
}

async function refuseForeignGroups(world: SimulatedAccount, params: URLSearchParams): Promise<void> {
  const subnetId = params.get('NetworkInterface.1.SubnetId');
  const groups = [...params]
    .filter(([name]) => /(^|\.)SecurityGroupId\.\d+$/.test(name))
    .map(([, value]) => value);
  if (groups.length === 0 || subnetId === null) return;
  const ids = Object.fromEntries(groups.map((id, i) => [`GroupId.${i + 1}`, id]));
  const found = xmlItems(await world.read('DescribeSecurityGroups', ids), 'securityGroupInfo');
  const [subnet] = xmlItems(await world.read('DescribeSubnets', { 'SubnetId.1': subnetId }), 'subnetSet');
  const foreign = found.find((group) => group['vpcId'] !== subnet?.['vpcId']);
  if (foreign === undefined) return;
  const message = `Security group ${xmlText(foreign, 'groupId')} and subnet ${subnetId} belong to different networks.`;
  throw new AwsError('InvalidParameter', message);
}

/**
 * Checks that the instance type matches the image's architecture, is offered in the availability zone and fits the quota.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/troubleshooting-launch.html
 *
 * @returns the type, its memory, and its number of vCPUs and instance store volumes
 * @throws {AwsError} if the type cannot be launched
 */
async function checkInstanceType(world: SimulatedAccount, params: URLSearchParams, image: StoredImage) {
  const type = params.get('InstanceType') ?? 'm1.small';
  const [known] = xmlItems(
    await world.read('DescribeInstanceTypes', { 'InstanceType.1': type }),
    'instanceTypeSet',
  );
  if (known === undefined)
    throw new AwsError('InvalidParameterValue', `Invalid value '${type}' for InstanceType.`);
  const architectures = xmlChild(xmlChild(known, 'processorInfo'), 'supportedArchitectures')['item'];
  if (![architectures].flat().includes(image.architecture)) {
    const message = `The architecture '${String(architectures)}' of the specified instance type does not match the architecture '${image.architecture}' of the specified AMI.`;
    throw new AwsError('InvalidParameterValue', message);
  }
  const zone = await zoneOf(world, params);
  await checkOffered(world, type, zone);
  const vCpus = Number(xmlText(known, 'vCpuInfo', 'defaultVCpus') ?? '1');
  const launch = { type, zone, vCpus, isSpot: isSpotLaunch(params) };
  checkVCpuQuota(world.quotas, world.instances.all, launch);
  checkCapacity(world.capacity, launch);
  const [disks] = xmlItems(xmlChild(known, 'instanceStorageInfo'), 'disks');
  const memoryMiB = Number(xmlText(known, 'memoryInfo', 'sizeInMiB'));
  return { type, vCpus, memoryMiB, disks: Number(xmlText(disks, 'count') ?? 0) };
}

/** The launch's availability zone: from the placement (set for an existing interface), or else from the subnet. */
async function zoneOf(world: SimulatedAccount, params: URLSearchParams): Promise<string> {
  const zone = params.get('Placement.AvailabilityZone');
  if (zone !== null) return zone;
  const subnetId = params.get('NetworkInterface.1.SubnetId') ?? '';
  const found = await world.read('DescribeSubnets', { 'SubnetId.1': subnetId });
  return xmlText(xmlItems(found, 'subnetSet')[0], 'availabilityZone') ?? '';
}

async function checkOffered(world: SimulatedAccount, type: string, zone: string): Promise<void> {
  const found = await world.read('DescribeInstanceTypeOfferings', {
    LocationType: 'availability-zone',
    'Filter.1.Name': 'instance-type',
    'Filter.1.Value.1': type,
  });
  const zones = xmlItems(found, 'instanceTypeOfferingSet').map((each) => xmlText(each, 'location') ?? '');
  if (zones.includes(zone)) return;
  const message = `Your requested instance type (${type}) is not supported in your requested Availability Zone (${zone}). Please retry your request by not specifying an Availability Zone or choosing ${zones.join(', ')}.`;
  throw new AwsError('Unsupported', message);
}
