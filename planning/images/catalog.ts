/** Lists and removes baked images, which are identified by their tags, and finds what uses them. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Image } from '@aws-sdk/client-ec2';
import { SELF_TEST_RECIPE } from '../../domain/image/bake.ts';
import { SECURITY_UPDATES_TAG } from '../../domain/image/tags.ts';
import { collectPages } from '../../connections/pagination.ts';
import { VERIFIED_TAG } from '../../domain/resources/image-verification.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { describeInstances } from '../../connections/ec2-readers.ts';

const {
  DeleteSnapshotCommand,
  DeregisterImageCommand,
  DescribeImagesCommand,
  paginateDescribeImages,
  paginateDescribeSnapshots,
} = loadEc2Sdk();

const BAKED = [{ Name: 'tag-key', Values: ['zonewright:bake'] }];

export interface BakedImage {
  readonly id: string;
  readonly name: string;
  readonly recipe: string;
  /** Id of the bake (image build) that produced the image. Bakes with the same content have the same id. */
  readonly bake: string;
  readonly recipeDigest: string;
  readonly sourceImage: string;
  readonly architecture: string;
  /** Set if the image was baked with security updates: 1 for the first such bake of its content, and so on. */
  readonly securityUpdates?: number;
  /** True once the image has passed its boot test. */
  readonly verified: boolean;
  readonly state: string;
  readonly createdAt: string;
  readonly snapshots: readonly string[];
}

const tag = ({ Tags }: Image, key: string): string => Tags?.find(({ Key }) => Key === key)?.Value ?? '';

function bakedImage(image: Image): BakedImage {
  const snapshots = (image.BlockDeviceMappings ?? []).flatMap(({ Ebs }) =>
    Ebs?.SnapshotId ? [Ebs.SnapshotId] : [],
  );
  const securityUpdates = Number(tag(image, SECURITY_UPDATES_TAG));
  return {
    id: image.ImageId ?? '',
    name: image.Name ?? '',
    recipe: tag(image, 'zonewright:recipe'),
    bake: tag(image, 'zonewright:bake'),
    recipeDigest: tag(image, 'zonewright:recipe-digest'),
    sourceImage: tag(image, 'zonewright:source-image'),
    architecture: tag(image, 'zonewright:architecture'),
    ...(securityUpdates > 0 && { securityUpdates }),
    verified: tag(image, VERIFIED_TAG) !== '',
    state: image.State ?? '',
    createdAt: image.CreationDate ?? '',
    snapshots,
  };
}

/** Lists the account's baked images, newest first. */
export async function listImages({ ec2 }: Pick<AwsClients, 'ec2'>): Promise<BakedImage[]> {
  const pages = paginateDescribeImages({ client: ec2 }, { Owners: ['self'], Filters: BAKED });
  const images = await collectPages(pages, (page) => page.Images);
  return images.map(bakedImage).toSorted((a, b) => b.createdAt.localeCompare(a.createdAt));
}

/** @throws {ClientError} if no baked image has this id or name */
export async function findImage(aws: Pick<AwsClients, 'ec2'>, idOrName: string): Promise<BakedImage> {
  const images = await listImages(aws);
  const found = images.find(({ id, name }) => id === idOrName || name === idOrName);
  if (found !== undefined) return found;
  throw new ClientError('usage', `Cannot find image "${idOrName}"`, {
    expectation: 'an image id or name that "zonewright image list" shows',
  });
}

/** Lists the images that can be launched and have passed their boot test, newest first. */
export const listVerifiedImages = async (aws: Pick<AwsClients, 'ec2'>): Promise<BakedImage[]> =>
  (await listImages(aws)).filter(({ verified, state }) => verified && state === 'available');

/** Finds a verified image by bake id or recipe digest. It skips a self-test's image, which is about to be deleted. */
export async function findVerifiedImage(
  aws: Pick<AwsClients, 'ec2'>,
  wanted: { readonly bake: string } | { readonly recipeDigest: string },
): Promise<BakedImage | undefined> {
  const images = (await listVerifiedImages(aws)).filter(({ recipe }) => recipe !== SELF_TEST_RECIPE);
  return images.find((image) =>
    'bake' in wanted ? image.bake === wanted.bake : image.recipeDigest === wanted.recipeDigest,
  );
}

/** Lists the zones and instances that use the image. */
export async function findResourcesUsingImage(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  image: BakedImage,
  manifests: readonly ZoneManifest[],
): Promise<string[]> {
  const zones = manifests.filter(({ imageId, state }) => imageId === image.id && state !== 'destroyed');
  const Filters = [
    { Name: 'image-id', Values: [image.id] },
    { Name: 'instance-state-name', Values: ['pending', 'running', 'stopping', 'stopped'] },
  ];
  const machines = (await describeInstances({ ec2 }, Filters)).map(({ InstanceId = '' }) => InstanceId);
  return [...zones.map(({ domain }) => `zone ${domain}`), ...machines.map((id) => `machine ${id}`)];
}

/** Deregisters an AMI and deletes its snapshots. Ignores anything that is already gone or used by another image. */
export async function removeImage({ ec2 }: Pick<AwsClients, 'ec2'>, image: BakedImage): Promise<void> {
  const command = new DeregisterImageCommand({ ImageId: image.id, DeleteAssociatedSnapshots: true });
  const { DeleteSnapshotResults = [] } = (await unlessGone(ec2.send(command))) ?? {};
  // The call succeeds even if EC2 could not delete a snapshot.
  const deleted = DeleteSnapshotResults.filter(({ ReturnCode }) => ReturnCode === 'success');
  for (const id of image.snapshots)
    if (!deleted.some(({ SnapshotId }) => SnapshotId === id)) await removeSnapshot({ ec2 }, id);
}

/** Deletes a snapshot unless an image uses it. For a moment, EC2 can still count a deregistered image as a user. */
export async function removeSnapshot(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  SnapshotId: string,
  retries = 15,
): Promise<void> {
  try {
    await unlessGone(ec2.send(new DeleteSnapshotCommand({ SnapshotId })));
  } catch (error) {
    if ((error as Error).name !== 'InvalidSnapshot.InUse' || retries === 0) throw error;
    await sleep(2_000);
    const Filters = [{ Name: 'block-device-mapping.snapshot-id', Values: [SnapshotId] }];
    const request = { Owners: ['self'], Filters, IncludeDisabled: true };
    const { Images = [] } = await ec2.send(new DescribeImagesCommand(request));
    if (!Images.some(({ State }) => State !== 'deregistered'))
      await removeSnapshot({ ec2 }, SnapshotId, retries - 1);
  }
}

/** Lists the snapshots of bakes that belong to none of these images. */
export async function listOrphanedSnapshots(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  images: readonly BakedImage[],
): Promise<string[]> {
  const pages = paginateDescribeSnapshots({ client: ec2 }, { OwnerIds: ['self'], Filters: BAKED });
  const used = new Set(images.flatMap(({ snapshots }) => snapshots));
  const all = await collectPages(pages, (page) => page.Snapshots);
  return all.map(({ SnapshotId = '' }) => SnapshotId).filter((id) => !used.has(id));
}

async function unlessGone<T>(removal: Promise<T>): Promise<T | undefined> {
  try {
    return await removal;
  } catch (error) {
    const gone = error instanceof Error && /\.(NotFound|Unavailable)$/.test(error.name);
    if (!gone) throw error;
    return undefined;
  }
}

/** Selects the images that `image gc` removes: unverified ones, and all but the newest `keep` of each recipe. */
export function imagesToGarbageCollect(images: readonly BakedImage[], keep: number): BakedImage[] {
  const kept = new Map<string, number>();
  const newestFirst = images.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt));
  return newestFirst.filter((image) => {
    if (image.state === 'pending') return false; // a bake is still creating it
    if (!image.verified) return true;
    const already = kept.get(image.recipe) ?? 0;
    kept.set(image.recipe, already + 1);
    return already >= keep;
  });
}
