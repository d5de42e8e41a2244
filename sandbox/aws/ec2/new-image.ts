/** Builds and looks up image and snapshot records for EC2 calls. */
import { AwsError, parseTagSpecification, type AwsCall } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { newEc2Id, ROOT_DEVICE, type StoredImage, type StoredSnapshot } from './images.ts';

/**
 * Returns the call's `Name` after checking that it is valid and unused.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateImage.html
 */
export function requireUnusedImageName(world: SimulatedAccount, call: AwsCall): string {
  const name = call.params.get('Name') ?? '';
  if (!/^[\w()[\] ./\-'@]{3,128}$/.test(name)) {
    throw new AwsError(
      'InvalidAMIName.Malformed',
      `AMI names must be between 3 and 128 characters long: "${name}"`,
    );
  }
  const used = world.images.images.find((image) => image.name === name && image.ownerId === world.accountId);
  if (used === undefined) return name;
  throw new AwsError('InvalidAMIName.Duplicate', `AMI name ${name} is already in use by AMI ${used.id}`);
}

export function requireImage(world: SimulatedAccount, id: string): StoredImage {
  const image = world.images.image(id);
  if (image === undefined)
    throw new AwsError('InvalidAMIID.NotFound', `The image id '[${id}]' does not exist`);
  return image;
}

export function requireOwnedImage(world: SimulatedAccount, id: string): StoredImage {
  const image = requireImage(world, id);
  if (image.ownerId === world.accountId) return image;
  throw new AwsError('AuthFailure', `Not authorized for image:${id}`, 403);
}

type SnapshotFacts = Pick<StoredSnapshot, 'layers' | 'encrypted' | 'volumeId' | 'description' | 'kmsKeyId'>;

/** Stores a new pending snapshot, tagged from the call's TagSpecification. */
export function newSnapshot(world: SimulatedAccount, call: AwsCall, facts: SnapshotFacts): StoredSnapshot {
  const now = Date.now();
  const snapshot = {
    id: newEc2Id('snap-'),
    ownerId: world.accountId,
    startTime: new Date(now).toISOString(),
    tags: parseTagSpecification(call.params, 'snapshot'),
    completeAt: now + world.delays.imageMs,
    ...facts,
  };
  world.images.addSnapshot(snapshot);
  return snapshot;
}

export function newImage(
  world: SimulatedAccount,
  call: AwsCall,
  snapshot: StoredSnapshot,
  named: { id: string; name: string },
): StoredImage {
  const now = Date.now();
  return {
    ...named,
    ownerId: world.accountId,
    description: call.params.get('Description') ?? '',
    architecture: 'x86_64',
    creationDate: new Date(now).toISOString(),
    rootDeviceName: ROOT_DEVICE,
    snapshotId: snapshot.id,
    layers: snapshot.layers,
    encrypted: snapshot.encrypted,
    public: false,
    tags: parseTagSpecification(call.params, 'image'),
    availableAt: now + world.delays.imageMs,
  };
}
