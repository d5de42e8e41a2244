/**
 * Launches: what AWS checks first, the emulator's record, then a machine.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_RunInstances.html
 */
import { rootDevice } from '../block-devices.ts';
import { AwsError, ec2Answer, tagSpecification } from '../call.ts';
import type { Call, Next, Rule } from '../call.ts';
import { freeElasticAddress } from '../addresses.ts';
import type { StoredImage } from '../images.ts';
import { presentInstance } from '../instance-view.ts';
import { claimType } from '../launch-type.ts';
import { placeByInterface, placeInSubnet, refuseForeignGroups } from '../launch-place.ts';
import type { World } from '../world.ts';
import { itemsOf, textOf } from '../xml.ts';
import type { XmlObject } from '../xml.ts';

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/user-data.html: limit of the raw data. */
const MOST_USER_DATA = 16 * 1024;

export function runInstances(world: World): Rule {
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
      const instances = [first!, ...others].flatMap((each) => itemsOf(each, 'instancesSet'));
      return ec2Answer(call, { ...first, requestId: call.id, instancesSet: { item: instances } });
    },
  };
}

async function launchableImage(world: World, call: Call): Promise<StoredImage> {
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

async function templateImage(world: World, call: Call): Promise<string | undefined> {
  const id = call.params.get('LaunchTemplate.LaunchTemplateId');
  const name = call.params.get('LaunchTemplate.LaunchTemplateName');
  if (id === null && name === null) return undefined;
  const found = await world.emulator.ec2('DescribeLaunchTemplateVersions', {
    ...(id === null ? { LaunchTemplateName: name ?? '' } : { LaunchTemplateId: id }),
    'LaunchTemplateVersion.1': call.params.get('LaunchTemplate.Version') ?? '$Default',
  });
  return textOf(itemsOf(found, 'launchTemplateVersionSet')[0], 'launchTemplateData', 'imageId');
}

function refuseLongUserData(call: Call): void {
  const size = Buffer.from(call.params.get('UserData') ?? '', 'base64').length;
  if (size <= MOST_USER_DATA) return;
  throw new AwsError('InvalidParameterValue', `User data is limited to ${MOST_USER_DATA} bytes`);
}

async function launchOne(world: World, original: Call, next: Next, image: StoredImage): Promise<XmlObject> {
  const params = new URLSearchParams(original.params);
  params.set('ImageId', image.id);
  params.set('MinCount', '1');
  params.set('MaxCount', '1');
  const nicGiven = params.has('NetworkInterface.1.NetworkInterfaceId');
  await (nicGiven ? placeByInterface(world, params) : placeInSubnet(world, params));
  await refuseForeignGroups(world, params);
  const { vCpus, disks } = await claimType(world, params, image);
  const encrypted = rootDevice(params, image);
  const wantsPublic = original.params.get('NetworkInterface.1.AssociatePublicIpAddress') === 'true';
  const publicIp = wantsPublic ? await freeElasticAddress(world) : undefined;
  if (image.imdsSupport === 'v2.0') applyImds(params);
  const answer = await next({ ...original, params });
  const reservation = answer.document?.fields ?? {};
  const [instance] = itemsOf(reservation, 'instancesSet');
  const [nic] = itemsOf(instance, 'networkInterfaceSet');
  const interfaceId = textOf(nic, 'networkInterfaceId') ?? '';
  const kept = params.get('NetworkInterface.1.DeleteOnTermination') === 'false';
  const token = params.get('ClientToken');
  const id = textOf(instance, 'instanceId') ?? '';
  const diskIds = Array.from({ length: disks }, (_, at) => `${id}-${at}`);
  for (const disk of diskIds)
    await world.machines.volumes.attach(id, { id: disk, gib: 1, isEphemeral: true });
  world.instances.launch({
    ...{ id, imageId: image.id, layers: image.layers, encrypted, vCpus, interfaceId, diskIds },
    isHollow: params.get('InstanceType') === world.instances.hollowType,
    tenancy: params.get('Placement.Tenancy') ?? 'default',
    rootDeviceName: image.rootDeviceName,
    ownInterfaceIds: nicGiven || kept ? [] : [interfaceId],
    privateIp: textOf(nic, 'privateIpAddress') ?? textOf(instance, 'privateIpAddress') ?? '',
    shutdownBehavior: params.get('InstanceInitiatedShutdownBehavior') === 'terminate' ? 'terminate' : 'stop',
    state: 'pending',
    ...(token === null ? {} : { clientToken: token }),
    ...(publicIp === undefined ? {} : { publicIp }),
  });
  await tagInterface(world, params, interfaceId);
  presentInstance(world, instance!);
  return reservation;
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/configuring-IMDS-new-instances-ami-configuration.html */
function applyImds(params: URLSearchParams): void {
  if (!params.has('MetadataOptions.HttpTokens')) params.set('MetadataOptions.HttpTokens', 'required');
  if (!params.has('MetadataOptions.HttpPutResponseHopLimit'))
    params.set('MetadataOptions.HttpPutResponseHopLimit', '2');
}

async function tagInterface(world: World, params: URLSearchParams, interfaceId: string): Promise<void> {
  const tags = Object.entries(tagSpecification(params, 'network-interface'));
  if (tags.length === 0) return;
  const named = tags.flatMap(([key, value], i) => [
    [`Tag.${i + 1}.Key`, key] as const,
    [`Tag.${i + 1}.Value`, value] as const,
  ]);
  await world.emulator.ec2('CreateTags', { 'ResourceId.1': interfaceId, ...Object.fromEntries(named) });
}
