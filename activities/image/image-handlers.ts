import {
  CreateImageCommand,
  CreateTagsCommand,
  DeleteSnapshotCommand,
  DeleteTagsCommand,
  DeregisterImageCommand,
  DescribeImagesCommand,
  ModifyImageAttributeCommand,
  paginateDescribeImages,
  paginateDescribeSnapshots,
  type DescribeImagesCommandInput,
  type EC2Client,
  type Filter,
  type Image,
  type Snapshot,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import { VERIFIED_TAG } from '../../domain/resources/image-verification.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import type { FoundResource } from '../cloud/aws/found.ts';
import {
  describeDifferences,
  toFoundResource,
  requireAwsResponseField,
  toLeftoverResource,
  ownerTagFilters,
  sweepScopeFilters,
  tagSpecificationsFor,
  tagsOf,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerContext } from '../runtime/handler-types.ts';

type Plan = PlanOf<'image'>;
type Ref = RefOf<'image'>;

/** Tag on an image and its snapshots that names the source instance. */
const SOURCE_TAG = `${TAG_PREFIX}source-instance`;

/**
 * Handler for AMIs. Image names are unique, so an image is also found by name if its tags differ.
 * Its snapshots have the same tags and survive deregistration, so they are searched for separately.
 */
export const imageHandler = ({ ec2 }: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, Ref> => ({
  async describe(plan, { owner, signal }) {
    const byName = [{ Name: 'name', Values: [plan.imageName] }];
    const lists = await Promise.all(
      [ownerTagFilters(owner), byName].map((Filters) => imagesOf(ec2, { Filters }, signal)),
    );
    const images = new Map(
      lists.flat().map((image) => [requireAwsResponseField(image.ImageId, 'ImageId'), image]),
    );
    const found = [...images.values()].map((image): FoundResource<Ref> =>
      toFoundResource(owner, image.Tags, refOf(image), {
        name: [image.Name, plan.imageName],
        'source instance': [tagsOf(image.Tags)[SOURCE_TAG], plan.instanceId],
      }),
    );
    const orphans = orphansAmong(await snapshotsOf(ec2, ownerTagFilters(owner), signal), lists.flat());
    return [
      ...found,
      ...orphans.map((ref) => ({ ref, owned: true, attempt: 0, mismatch: [], leaving: true, stalled: true })),
    ];
  },

  async create(plan, context) {
    const tags = imageTags(plan, context);
    const command = new CreateImageCommand({
      InstanceId: plan.instanceId,
      Name: plan.imageName,
      Description: plan.description,
      TagSpecifications: tagSpecificationsFor(tags, 'image', 'snapshot'),
    });
    const { ImageId } = await ec2.send(command, { abortSignal: context.signal });
    return { id: requireAwsResponseField(ImageId, 'ImageId'), snapshotIds: [], imageName: plan.imageName };
  },

  /** Returns the image without snapshot ids. EC2 reports them late, and every attempt must return the same result. */
  complete: (ref) => Promise.resolve({ ...ref, snapshotIds: [] }),

  /** Deregisters the image first, because its snapshots cannot be deleted while it uses them. */
  async remove(ref, _plan, { signal }) {
    const isImage = ref.id.startsWith('ami-');
    const [image] = isImage ? await imagesOf(ec2, { ImageIds: [ref.id] }, signal) : [];
    const snapshots = image ? refOf(image).snapshotIds : ref.snapshotIds;
    if (isImage) {
      const command = new DeregisterImageCommand({ ImageId: ref.id });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    }
    for (const SnapshotId of snapshots) {
      const command = new DeleteSnapshotCommand({ SnapshotId });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    }
  },

  async leftovers(scope, { signal }) {
    const images = await imagesOf(ec2, { Filters: sweepScopeFilters(scope) }, signal);
    const orphans = orphansAmong(await snapshotsOf(ec2, sweepScopeFilters(scope), signal), images);
    return [
      ...images.map((image) => toLeftoverResource(refOf(image), tagsOf(image.Tags))),
      ...orphans.map((ref) => toLeftoverResource(ref, {})),
    ];
  },

  async pending(ref, _plan, { signal }) {
    const [image] = await imagesOf(ec2, { ImageIds: [ref.id] }, signal);
    if (image?.State === 'available') return undefined;
    if (image && image.State !== 'pending') {
      throw new ZonewrightError(
        'Broken',
        `Cannot use image "${ref.id}": it is ${image.State}: ${image.StateReason?.Message ?? 'no reason given'}`,
        { details: { id: ref.id, code: image.StateReason?.Code } },
      );
    }
    return `image "${ref.id}" is ${image?.State ?? 'not visible yet'}`;
  },
});

const imageTags = (plan: Plan, { tags }: HandlerContext) => ({
  ...plan.lineage,
  ...tags,
  [SOURCE_TAG]: plan.instanceId,
});

async function imagesOf(ec2: EC2Client, request: DescribeImagesCommandInput, signal: AbortSignal) {
  const own = { ...request, Owners: ['self'] };
  const pages = paginateDescribeImages({ client: ec2 }, own, { abortSignal: signal });
  return (await undefinedIfNotFound(collectPages(pages, (page) => page.Images))) ?? [];
}

async function snapshotsOf(ec2: EC2Client, Filters: Filter[], signal: AbortSignal): Promise<Snapshot[]> {
  const own = { Filters, OwnerIds: ['self'] };
  const pages = paginateDescribeSnapshots({ client: ec2 }, own, { abortSignal: signal });
  return collectPages(pages, (page) => page.Snapshots);
}

/** Returns the snapshots whose image is gone. Returns none while an image is pending, as it lists no snapshots yet. */
function orphansAmong(snapshots: readonly Snapshot[], images: readonly Image[]): Ref[] {
  if (images.some(({ State }) => State === 'pending')) return [];
  const used = new Set(images.flatMap((image) => refOf(image).snapshotIds));
  return snapshots
    .map(({ SnapshotId }) => requireAwsResponseField(SnapshotId, 'SnapshotId'))
    .filter((id) => !used.has(id))
    .map((id) => ({ id, snapshotIds: [id], imageName: '' }));
}

const refOf = (image: Image): Ref => ({
  id: requireAwsResponseField(image.ImageId, 'ImageId'),
  snapshotIds: (image.BlockDeviceMappings ?? []).flatMap(({ Ebs }) => Ebs?.SnapshotId ?? []),
  imageName: image.Name ?? '',
});

/** Handler for the tag that marks an image as verified. An image has only one such tag, so its id identifies it. */
export const imageVerificationHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<
  PlanOf<'image-verification'>,
  RefOf<'image-verification'>
> => ({
  async describe(plan, { signal }) {
    const command = new DescribeImagesCommand({ ImageIds: [plan.imageId] });
    const image = (await undefinedIfNotFound(ec2.send(command, { abortSignal: signal })))?.Images?.[0];
    const digest = tagsOf(image?.Tags)[VERIFIED_TAG];
    if (digest === undefined) return [];
    const mismatch = describeDifferences({ digest: [digest, plan.digest] });
    return [{ ref: { id: plan.imageId }, owned: mismatch.length === 0, attempt: 0, mismatch }];
  },

  /** Tags the image as verified. Also enforces IMDSv2 if planned, which can only be set on an available image. */
  async create(plan, { signal }) {
    if (plan.imdsV2Only) {
      const ImdsSupport = { Value: 'v2.0' };
      const command = new ModifyImageAttributeCommand({ ImageId: plan.imageId, ImdsSupport });
      await ec2.send(command, { abortSignal: signal });
    }
    const Tags = [{ Key: VERIFIED_TAG, Value: plan.digest }];
    const command = new CreateTagsCommand({ Resources: [plan.imageId], Tags });
    await ec2.send(command, { abortSignal: signal });
    return { id: plan.imageId };
  },

  /** Deletes the tag only if it has the planned value, so a digest written since then is preserved. */
  async remove(ref, plan, { signal }) {
    const Tags = [{ Key: VERIFIED_TAG, ...(plan ? { Value: plan.digest } : {}) }];
    const command = new DeleteTagsCommand({ Resources: [ref.id], Tags });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },

  leftovers: 'with its parent',
});
