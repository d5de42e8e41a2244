import {
  AttachVolumeCommand,
  DescribeImagesCommand,
  DescribeVolumesCommand,
  type BlockDeviceMapping,
  type EC2Client,
  type Image,
} from '@aws-sdk/client-ec2';
import type { PlanOf } from '../../../domain/resources/index.ts';
import type { Volume } from '../../../domain/volume.ts';
import { given } from './tags.ts';

type Plan = PlanOf<'instance'>;

/**
 * What AWS is told; the machine finds it by what is on it, since the name that it sees is another on most instances.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/device_naming.html
 */
const DATA_DEVICE = '/dev/sdf';

/** Volumes of a machine as its launch asks for them; what outlives it is attached later. */
export const volumesOf = async (
  ec2: EC2Client,
  { imageId, root }: Plan,
  signal: AbortSignal,
): Promise<BlockDeviceMapping[]> =>
  root === undefined ? [] : [await rootMapping(ec2, imageId, root, signal)];

/**
 * Attaches a volume that was there before. Refused while the machine is pending, or another one has the volume: the
 * activity comes back then.
 */
export async function attachVolume(
  ec2: EC2Client,
  { volumeId, instanceId }: { readonly volumeId: string; readonly instanceId: string },
  signal: AbortSignal,
): Promise<void> {
  const look = new DescribeVolumesCommand({ VolumeIds: [volumeId] });
  const volume = given((await ec2.send(look, { abortSignal: signal })).Volumes?.[0], 'Volumes');
  if (volume.Attachments?.some(({ InstanceId }) => InstanceId === instanceId)) return;
  const command = new AttachVolumeCommand({
    VolumeId: volumeId,
    InstanceId: instanceId,
    Device: DATA_DEVICE,
  });
  await ec2.send(command, { abortSignal: signal });
}

/**
 * Its device is called as the image says: under another name it would be a second volume. It is never smaller than the image's,
 * which EC2 would refuse.
 */
async function rootMapping(
  ec2: EC2Client,
  imageId: string,
  { encrypted, volume = {} }: NonNullable<Plan['root']>,
  signal: AbortSignal,
): Promise<BlockDeviceMapping> {
  const image = await imageOf(ec2, imageId, signal);
  const DeviceName = given(image.RootDeviceName, 'RootDeviceName');
  const least = image.BlockDeviceMappings?.find((one) => one.DeviceName === DeviceName)?.Ebs?.VolumeSize ?? 0;
  return { DeviceName, Ebs: { ...ebs(encrypted, volume), VolumeSize: Math.max(least, volume.sizeGib ?? 0) } };
}

/** The last that a client has asked for: the volumes of an image never change, and many machines are started from one. */
const lastImage = new WeakMap<EC2Client, Image>();

async function imageOf(ec2: EC2Client, imageId: string, signal: AbortSignal): Promise<Image> {
  const last = lastImage.get(ec2);
  if (last?.ImageId === imageId) return last;
  const command = new DescribeImagesCommand({ ImageIds: [imageId] });
  const image = given((await ec2.send(command, { abortSignal: signal })).Images?.[0], 'Images');
  // One that is still being made does not say all of them.
  if (image.State === 'available') lastImage.set(ec2, image);
  return image;
}

const ebs = (encrypted: boolean, volume: Volume) => ({
  ...qualitiesOf(encrypted, volume),
  VolumeSize: volume.sizeGib,
});

/** What launches and single volumes are asked for in the same words. */
export const qualitiesOf = (encrypted: boolean, { type, iops, throughput, kmsKey }: Volume) => ({
  Encrypted: encrypted,
  VolumeType: type,
  Iops: iops,
  Throughput: throughput,
  KmsKeyId: kmsKey,
});
