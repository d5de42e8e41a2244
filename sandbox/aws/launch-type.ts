/**
 * Which instance types can be launched: for the image's architecture, where they are offered, within the quota.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/troubleshooting-launch.html
 */
import { AwsError } from './call.ts';
import type { StoredImage } from './images.ts';
import type { World } from './world.ts';
import { itemsOf, objectOf, textOf } from './xml.ts';

/** Answers how many vCPUs the machine has, and how many disks. @throws {AwsError} where there can be no such machine */
export async function claimType(world: World, params: URLSearchParams, image: StoredImage) {
  const type = params.get('InstanceType') ?? 'm1.small';
  const [known] = itemsOf(
    await world.read('DescribeInstanceTypes', { 'InstanceType.1': type }),
    'instanceTypeSet',
  );
  if (known === undefined)
    throw new AwsError('InvalidParameterValue', `Invalid value '${type}' for InstanceType.`);
  const architectures = objectOf(objectOf(known, 'processorInfo'), 'supportedArchitectures')['item'];
  if (![architectures].flat().includes(image.architecture)) {
    const message = `The architecture '${String(architectures)}' of the specified instance type does not match the architecture '${image.architecture}' of the specified AMI.`;
    throw new AwsError('InvalidParameterValue', message);
  }
  await refuseWhereNotOffered(world, type, await zoneOf(world, params));
  const vCpus = Number(textOf(known, 'vCpuInfo', 'defaultVCpus') ?? '1');
  const running = world.instances.all.filter(({ state }) => state === 'pending' || state === 'running');
  const used = running.reduce((sum, record) => sum + record.vCpus, 0);
  if (used + vCpus > world.quotas.vCpus) {
    const message = `You have requested more vCPU capacity than your current vCPU limit of ${world.quotas.vCpus} allows for the instance bucket that the specified instance type belongs to.`;
    throw new AwsError('VcpuLimitExceeded', message);
  }
  const [disks] = itemsOf(objectOf(known, 'instanceStorageInfo'), 'disks');
  return { vCpus, disks: Number(textOf(disks, 'count') ?? 0) };
}

/** An interface that is there already decides it, or else the subnet. */
async function zoneOf(world: World, params: URLSearchParams): Promise<string> {
  const zone = params.get('Placement.AvailabilityZone');
  if (zone !== null) return zone;
  const subnetId = params.get('NetworkInterface.1.SubnetId') ?? '';
  const found = await world.read('DescribeSubnets', { 'SubnetId.1': subnetId });
  return textOf(itemsOf(found, 'subnetSet')[0], 'availabilityZone') ?? '';
}

async function refuseWhereNotOffered(world: World, type: string, zone: string): Promise<void> {
  const found = await world.read('DescribeInstanceTypeOfferings', {
    ...{ LocationType: 'availability-zone', 'Filter.1.Name': 'instance-type', 'Filter.1.Value.1': type },
  });
  const zones = itemsOf(found, 'instanceTypeOfferingSet').map((each) => textOf(each, 'location') ?? '');
  if (zones.includes(zone)) return;
  const message = `Your requested instance type (${type}) is not supported in your requested Availability Zone (${zone}). Please retry your request by not specifying an Availability Zone or choosing ${zones.join(', ')}.`;
  throw new AwsError('Unsupported', message);
}
