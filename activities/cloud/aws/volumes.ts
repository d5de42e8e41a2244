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
import { requireAwsResponseField } from './tags.ts';

type Plan = PlanOf<'instance'>;

/**
 * The device name passed to AWS. Most instance types expose another name, so the machine finds the disk by its content.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/device_naming.html
 */
const DATA_DEVICE = '/dev/sdf';

/** Block device mappings for launching an instance. Volumes that outlive the instance are attached later. */
export const blockDeviceMappingsForLaunch = async (
  ec2: EC2Client,
  { imageId, root }: Plan,
  signal: AbortSignal,
): Promise<BlockDeviceMapping[]> =>
  root === undefined ? [] : [await rootMapping(ec2, imageId, root, signal)];

/**
 * Attaches an existing volume. EC2 rejects this while the instance is pending or the volume is attached to another
 * instance; the activity is then retried.
 */
export async function attachVolume(
  ec2: EC2Client,
  { volumeId, instanceId }: { readonly volumeId: string; readonly instanceId: string },
  signal: AbortSignal,
): Promise<void> {
  const describe = new DescribeVolumesCommand({ VolumeIds: [volumeId] });
  const volume = requireAwsResponseField(
    (await ec2.send(describe, { abortSignal: signal })).Volumes?.[0],
    'Volumes',
  );
  if (volume.Attachments?.some(({ InstanceId }) => InstanceId === instanceId)) return;
  const command = new AttachVolumeCommand({
    VolumeId: volumeId,
    InstanceId: instanceId,
    Device: DATA_DEVICE,
  });
  await ec2.send(command, { abortSignal: signal });
}

/**
 * The root volume's mapping. It must use the image's root device name, or EC2 would add a second volume. Its size is at
 * least that of the image's volume, because EC2 rejects a smaller one.
 */
async function rootMapping(
  ec2: EC2Client,
  imageId: string,
  { encrypted, volume = {} }: NonNullable<Plan['root']>,
  signal: AbortSignal,
): Promise<BlockDeviceMapping> {
  const image = await imageOf(ec2, imageId, signal);
  const DeviceName = requireAwsResponseField(image.RootDeviceName, 'RootDeviceName');
  const minSize =
    image.BlockDeviceMappings?.find((one) => one.DeviceName === DeviceName)?.Ebs?.VolumeSize ?? 0;
  return {
    DeviceName,
    Ebs: { ...ebs(encrypted, volume), VolumeSize: Math.max(minSize, volume.sizeGib ?? 0) },
  };
}

/** Caches each client's last image: an image's volumes never change, and many instances launch from the same image. */
const lastImage = new WeakMap<EC2Client, Image>();

async function imageOf(ec2: EC2Client, imageId: string, signal: AbortSignal): Promise<Image> {
  const last = lastImage.get(ec2);
  if (last?.ImageId === imageId) return last;
  const command = new DescribeImagesCommand({ ImageIds: [imageId] });
  const [image] = (await ec2.send(command, { abortSignal: signal })).Images ?? [];
  // For a while after its deregistration, EC2 omits an image instead of returning this error.
  if (image === undefined)
    throw Object.assign(new Error(`The image id '[${imageId}]' does not exist`), {
      name: 'InvalidAMIID.NotFound',
      $metadata: { httpStatusCode: 400 },
    });
  // A pending image does not list all of its volumes yet.
  if (image.State === 'available') lastImage.set(ec2, image);
  return image;
}

const ebs = (encrypted: boolean, volume: Volume) => ({
  ...ebsSettingsOf(encrypted, volume),
  VolumeSize: volume.sizeGib,
});

/** The EBS settings that RunInstances and CreateVolume have in common. EC2's own default type is gp2. */
export const ebsSettingsOf = (encrypted: boolean, { type = 'gp3', iops, throughput, kmsKey }: Volume) => ({
  Encrypted: encrypted,
  VolumeType: type,
  Iops: iops,
  Throughput: throughput,
  KmsKeyId: kmsKey,
});
