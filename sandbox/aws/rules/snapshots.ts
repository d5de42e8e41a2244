/**
 * Implements snapshots of root volumes. A snapshot that an image uses cannot be deleted.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateSnapshot.html
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-deleting-snapshot.html
 */
import { newSnapshot } from '../ec2/new-image.ts';
import { describeSnapshots, snapshotXml } from '../ec2/snapshot-view.ts';
import {
  AwsError,
  ec2Response,
  type AwsResponse,
  type AwsCall,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

const HANDLERS: Readonly<
  Record<string, (world: SimulatedAccount, call: AwsCall) => Promise<AwsResponse> | AwsResponse>
> = {
  CreateSnapshot: createSnapshot,
  DeleteSnapshot: deleteSnapshot,
  DescribeSnapshots: describeSnapshots,
};

export function ebsSnapshotEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'snapshots',
    actions: Object.keys(HANDLERS).map((action) => `ec2:${action}`),
    apply: async (call) => HANDLERS[call.action]!(world, call),
  };
}

async function createSnapshot(world: SimulatedAccount, call: AwsCall): Promise<AwsResponse> {
  const volumeId = call.params.get('VolumeId') ?? '';
  const [volume] = xmlItems(await world.read('DescribeVolumes', { 'VolumeId.1': volumeId }), 'volumeSet');
  const [attachment] = xmlItems(volume, 'attachmentSet');
  const record = world.instances.get(xmlText(attachment, 'instanceId') ?? '');
  const isRoot = record !== undefined && xmlText(attachment, 'device') === record.rootDeviceName;
  if (isRoot && record.state !== 'stopped') {
    throw new AwsError(
      'UnsupportedOperation',
      `The sandbox can snapshot the root volume of a stopped instance only: ${record.id} is ${record.state}`,
    );
  }
  const snapshot = newSnapshot(world, call, {
    volumeId,
    description: call.params.get('Description') ?? '',
    encrypted: xmlText(volume, 'encrypted') === 'true',
    layers: isRoot ? await world.instances.capture(record) : [],
  });
  return ec2Response(call, snapshotXml(snapshot));
}

async function deleteSnapshot(world: SimulatedAccount, call: AwsCall): Promise<AwsResponse> {
  const id = call.params.get('SnapshotId') ?? '';
  const snapshot = world.images.snapshot(id);
  if (snapshot === undefined)
    throw new AwsError('InvalidSnapshot.NotFound', `The snapshot '${id}' does not exist.`);
  const image = world.images.images.find((each) => each.snapshotId === id);
  if (image !== undefined)
    throw new AwsError('InvalidSnapshot.InUse', `The snapshot ${id} is currently in use by ${image.id}`);
  world.images.removeSnapshot(id);
  await world.images.removeUnused(world.instances.layersInUse());
  return ec2Response(call, { return: 'true' });
}
