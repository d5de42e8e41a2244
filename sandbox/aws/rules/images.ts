/**
 * Implements the AMI calls. Images are created from an instance's disk or from a snapshot, and their names are unique.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateImage.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_RegisterImage.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CopyImage.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeregisterImage.html
 */
import { describeImages, describeImageAttribute, imageState } from '../ec2/image-view.ts';
import { newEc2Id, ROOT_DEVICE } from '../ec2/images.ts';
import {
  requireUnusedImageName,
  newImage,
  newSnapshot,
  requireOwnedImage,
  requireImage,
} from '../ec2/new-image.ts';
import {
  AwsError,
  ec2Response,
  parseStructListParameter,
  type AwsResponse,
  type AwsCall,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';
import { requireInstance } from './describe-instances.ts';

const HANDLERS: Readonly<
  Record<string, (world: SimulatedAccount, call: AwsCall) => Promise<AwsResponse> | AwsResponse>
> = {
  CreateImage: createImage,
  RegisterImage: registerImage,
  CopyImage: copyImage,
  DeregisterImage: deregisterImage,
  DescribeImages: describeImages,
  DescribeImageAttribute: describeImageAttribute,
  ModifyImageAttribute: modifyImageAttribute,
};

export function amiEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'images',
    actions: Object.keys(HANDLERS).map((action) => `ec2:${action}`),
    apply: async (call) => HANDLERS[call.action]!(world, call),
  };
}

async function createImage(world: SimulatedAccount, call: AwsCall): Promise<AwsResponse> {
  const record = requireInstance(world, call.params.get('InstanceId') ?? '');
  const name = requireUnusedImageName(world, call);
  if (record.state !== 'stopped' && record.state !== 'running') {
    throw new AwsError(
      'IncorrectState',
      `The instance '${record.id}' is ${record.state}: it must be running or stopped`,
    );
  }
  if (record.state === 'running' && call.params.get('NoReboot') === 'true') {
    throw new AwsError(
      'UnsupportedOperation',
      'The sandbox cannot create an image of a running instance with NoReboot: stop the instance or omit NoReboot',
    );
  }
  const found = await world.read('DescribeInstances', { 'InstanceId.1': record.id });
  const [instance] = xmlItems(xmlItems(found, 'reservationSet')[0], 'instancesSet');
  const volumeId = xmlText(xmlItems(instance, 'blockDeviceMapping')[0], 'ebs', 'volumeId') ?? '';
  const layers = await world.instances.capture(record);
  const id = newEc2Id('ami-');
  const snapshot = newSnapshot(world, call, {
    layers,
    encrypted: record.encrypted,
    volumeId,
    description: `Created by CreateImage(${record.id}) for ${id}`,
  });
  const image = newImage(world, call, snapshot, { id, name });
  world.images.addImage({ ...image, sourceInstanceId: record.id, sourceImageId: record.imageId });
  return ec2Response(call, { imageId: id });
}

function registerImage(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const name = requireUnusedImageName(world, call);
  const mapping = parseStructListParameter(call.params, 'BlockDeviceMapping').find((each) =>
    each.has('Ebs.SnapshotId'),
  );
  const snapshotId = mapping?.get('Ebs.SnapshotId') ?? '';
  const snapshot = world.images.snapshot(snapshotId);
  if (snapshot === undefined)
    throw new AwsError('InvalidSnapshot.NotFound', `The snapshot '${snapshotId}' does not exist.`);
  if (snapshot.layers.length === 0) {
    throw new AwsError(
      'InvalidParameterValue',
      `Snapshot "${snapshotId}" is not a snapshot of an instance's root volume`,
    );
  }
  const image = newImage(world, call, snapshot, { id: newEc2Id('ami-'), name });
  const rootDeviceName = call.params.get('RootDeviceName') ?? ROOT_DEVICE;
  const imdsSupport = call.params.get('ImdsSupport');
  world.images.addImage({ ...image, rootDeviceName, ...(imdsSupport === null ? {} : { imdsSupport }) });
  return ec2Response(call, { imageId: image.id });
}

function copyImage(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const source = requireImage(world, call.params.get('SourceImageId') ?? '');
  const name = requireUnusedImageName(world, call);
  const id = newEc2Id('ami-');
  const kmsKeyId = call.params.get('KmsKeyId');
  const snapshot = newSnapshot(world, call, {
    layers: source.layers,
    volumeId: 'vol-ffffffff',
    encrypted: source.encrypted || kmsKeyId !== null || call.params.get('Encrypted') === 'true',
    description: `Copied for DestinationAmi ${id} from SourceAmi ${source.id}`,
    ...(kmsKeyId === null ? {} : { kmsKeyId }),
  });
  const image = newImage(world, call, snapshot, { id, name });
  // Tags are copied only on request: https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ami-copy-steps.html
  const tags = call.params.get('CopyImageTags') === 'true' ? { ...source.tags, ...image.tags } : image.tags;
  const imds = source.imdsSupport === undefined ? {} : { imdsSupport: source.imdsSupport };
  world.images.addImage({
    ...image,
    ...imds,
    tags,
    rootDeviceName: source.rootDeviceName,
    sourceImageId: source.id,
  });
  return ec2Response(call, { imageId: id });
}

async function deregisterImage(world: SimulatedAccount, call: AwsCall): Promise<AwsResponse> {
  const id = call.params.get('ImageId') ?? '';
  if (world.images.deregistered.has(id))
    throw new AwsError('InvalidAMIID.Unavailable', `The image ID '${id}' is no longer available`);
  const { snapshotId } = requireOwnedImage(world, id);
  world.images.removeImage(id);
  const deletes = call.params.get('DeleteAssociatedSnapshots') === 'true';
  const isShared = world.images.images.some((other) => other.snapshotId === snapshotId);
  if (deletes && !isShared) world.images.removeSnapshot(snapshotId);
  await world.images.removeUnused(world.instances.layersInUse());
  const item = [{ snapshotId, returnCode: isShared ? 'skipped' : 'success' }];
  return ec2Response(call, { return: 'true', ...(deletes && { deleteSnapshotResultSet: { item } }) });
}

function modifyImageAttribute(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const image = requireOwnedImage(world, call.params.get('ImageId') ?? '');
  if (imageState(image) === 'pending') {
    const message = `The AMI ID '${image.id}' is currently pending and may not be used for this operation`;
    throw new AwsError('InvalidAMIID.Unavailable', message);
  }
  const { params } = call;
  const imds =
    params.get('ImdsSupport.Value') ??
    (params.get('Attribute') === 'imdsSupport' ? params.get('Value') : null);
  if (imds !== null) image.imdsSupport = imds;
  const permissions = new Set(image.launchPermissions);
  for (const each of parseStructListParameter(params, 'LaunchPermission.Add'))
    permissions.add(each.get('UserId') ?? '');
  for (const each of parseStructListParameter(params, 'LaunchPermission.Remove'))
    permissions.delete(each.get('UserId') ?? '');
  image.launchPermissions = [...permissions];
  world.images.save();
  return ec2Response(call, { return: 'true' });
}
