/**
 * Implements DescribeImages and DescribeImageAttribute.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeImages.html
 */
import {
  AwsError,
  ec2Response,
  parseDescribeFilters,
  parseListParameter,
  type AwsResponse,
  type AwsCall,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import type { XmlObject } from '../proxy/xml.ts';
import { matchesFilter, matchesOwnerFilter, paginatedResponse, tagsXml } from './describe-helpers.ts';
import { ROOT_VOLUME_GIB, SOURCE_IMAGE_OWNER, type StoredImage } from './images.ts';

export const imageState = (image: StoredImage): string =>
  image.availableAt > Date.now() ? 'pending' : 'available';

export function describeImages(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const ids = parseListParameter(call.params, 'ImageId');
  for (const id of ids) {
    if (world.images.image(id) === undefined && !world.images.deregistered.has(id))
      throw new AwsError('InvalidAMIID.NotFound', `The image id '[${id}]' does not exist`);
  }
  const owners = parseListParameter(call.params, 'Owner');
  const filters = parseDescribeFilters(call.params);
  const found = world.images.images.filter(
    (image) =>
      (ids.length === 0 || ids.includes(image.id)) &&
      matchesOwnerFilter(world, image.ownerId, owners) &&
      filters.every((filter) => matchesFilter(filter, filterAttributes(world, image), image.tags)),
  );
  return paginatedResponse(
    call,
    'imagesSet',
    found.map((image) => imageXml(world, image)),
  );
}

export function describeImageAttribute(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const id = call.params.get('ImageId') ?? '';
  const image = world.images.image(id);
  if (image === undefined)
    throw new AwsError('InvalidAMIID.NotFound', `The image id '[${id}]' does not exist`);
  const attribute = call.params.get('Attribute') ?? '';
  const values: Record<string, XmlObject> = {
    imdsSupport: { value: image.imdsSupport ?? '' },
    description: { value: image.description },
    launchPermission: { item: (image.launchPermissions ?? []).map((userId) => ({ userId })) },
  };
  return ec2Response(call, { imageId: id, [attribute]: values[attribute] ?? {} });
}

function filterAttributes(world: SimulatedAccount, image: StoredImage): Readonly<Record<string, string>> {
  return {
    name: image.name,
    description: image.description,
    'image-id': image.id,
    state: imageState(image),
    architecture: image.architecture,
    'owner-id': image.ownerId,
    'creation-date': image.creationDate,
    'root-device-type': 'ebs',
    'root-device-name': image.rootDeviceName,
    'virtualization-type': 'hvm',
    'is-public': String(image.public),
    'image-type': 'machine',
    'ena-support': 'true',
    hypervisor: 'xen',
    'block-device-mapping.snapshot-id': image.snapshotId,
    'owner-alias': image.ownerId === SOURCE_IMAGE_OWNER ? 'amazon' : '',
    'block-device-mapping.encrypted': String(image.encrypted),
    'source-instance-id': image.sourceInstanceId ?? '',
    'source-image-region': world.region,
  };
}

function imageXml(world: SimulatedAccount, image: StoredImage): XmlObject {
  const ebs = {
    snapshotId: image.snapshotId,
    volumeSize: ROOT_VOLUME_GIB,
    deleteOnTermination: 'true',
    volumeType: 'gp3',
    encrypted: String(image.encrypted),
  };
  return {
    imageId: image.id,
    name: image.name,
    description: image.description,
    imageState: imageState(image),
    imageOwnerId: image.ownerId,
    isPublic: String(image.public),
    architecture: image.architecture,
    imageLocation: `${image.ownerId}/${image.name}`,
    imageType: 'machine',
    creationDate: image.creationDate,
    rootDeviceType: 'ebs',
    rootDeviceName: image.rootDeviceName,
    virtualizationType: 'hvm',
    hypervisor: 'xen',
    enaSupport: 'true',
    bootMode: 'uefi-preferred',
    platformDetails: 'Linux/UNIX',
    usageOperation: 'RunInstances',
    ...(image.imdsSupport === undefined ? {} : { imdsSupport: image.imdsSupport }),
    ...(image.sourceInstanceId === undefined ? {} : { sourceInstanceId: image.sourceInstanceId }),
    ...(image.sourceImageId === undefined
      ? {}
      : { sourceImageId: image.sourceImageId, sourceImageRegion: world.region }),
    ...(image.ownerId === SOURCE_IMAGE_OWNER ? { imageOwnerAlias: 'amazon' } : {}),
    blockDeviceMapping: { item: [{ deviceName: image.rootDeviceName, ebs }] },
    tagSet: tagsXml(image.tags),
  };
}
