import { paginateDescribeImages } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { VERIFIED_TAG } from '../../domain/resources/image-verification.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { requireAwsResponseField } from '../cloud/aws/tags.ts';
import { asActivity } from '../runtime/failures.ts';
import { findBuilderProfile, type BakeOwner } from '../cloud/aws/builder-role.ts';
import type { ActivitySettings } from '../settings.ts';

export const imageQueries = (
  { ec2, iam }: Pick<WorkerAwsClients, 'ec2' | 'iam'>,
  { permissionsBoundary }: Pick<ActivitySettings, 'permissionsBoundary'> = {},
) => ({
  /** Returns the instance profile that builders share, or `undefined` if this bake needs a separate profile. */
  'bake.profile': asActivity("find the builders' instance profile", (owner: BakeOwner) =>
    findBuilderProfile(iam, permissionsBoundary, owner, Context.current().cancellationSignal),
  ),

  /** Returns the account's newest image that was verified with this digest, or `undefined` if there is none. */
  'image.find': asActivity('find a verified image', async ({ digest }: { readonly digest: string }) => {
    const wanted = {
      Owners: ['self'],
      Filters: [
        { Name: `tag:${VERIFIED_TAG}`, Values: [digest] },
        { Name: 'state', Values: ['available'] },
      ],
    };
    const abortSignal = Context.current().cancellationSignal;
    const pages = paginateDescribeImages({ client: ec2 }, wanted, { abortSignal });
    const images = await collectPages(pages, (page) => page.Images);
    const [found] = images.toSorted((a, b) => (b.CreationDate ?? '').localeCompare(a.CreationDate ?? ''));
    return found && { id: requireAwsResponseField(found.ImageId, 'ImageId'), name: found.Name ?? '' };
  }),
});
