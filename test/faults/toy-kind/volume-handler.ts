/** The resource handler of the toy kind: describes, creates and deletes an EBS volume. */
import { CreateVolumeCommand, DeleteVolumeCommand, DescribeVolumesCommand } from '@aws-sdk/client-ec2';
import type { z } from 'zod';
import { ignoreNotFound } from '../../../activities/cloud/aws/errors.ts';
import type { WorkerAwsClients } from '../../../activities/cloud/aws/clients.ts';
import {
  toFoundResource,
  requireAwsResponseField,
  toLeftoverResource,
  ownerTagFilters,
  sweepScopeFilters,
  tagSpecificationsFor,
  tagsOf,
} from '../../../activities/cloud/aws/tags.ts';
import type { ResourceHandler } from '../../../activities/runtime/handler-types.ts';
import type { volume } from './volume.ts';

type Plan = z.output<typeof volume.plan>;
type Ref = z.output<typeof volume.ref>;

export const volumeHandler = ({ ec2 }: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, Ref> => ({
  async describe(plan, { owner, signal: abortSignal }) {
    const command = new DescribeVolumesCommand({ Filters: ownerTagFilters(owner) });
    const { Volumes = [] } = await ec2.send(command, { abortSignal });
    return Volumes.map(({ VolumeId, Size, AvailabilityZone, Tags }) =>
      toFoundResource(
        owner,
        Tags,
        { id: requireAwsResponseField(VolumeId, 'VolumeId') },
        {
          size: [Size, plan.sizeGiB],
          'availability zone': [AvailabilityZone, plan.availabilityZone],
        },
      ),
    );
  },

  async create({ sizeGiB, availabilityZone }, { tags, token, signal: abortSignal }) {
    const command = new CreateVolumeCommand({
      Size: sizeGiB,
      AvailabilityZone: availabilityZone,
      ClientToken: token,
      TagSpecifications: tagSpecificationsFor(tags, 'volume'),
    });
    return { id: requireAwsResponseField((await ec2.send(command, { abortSignal })).VolumeId, 'VolumeId') };
  },

  async remove({ id }, _plan, { signal: abortSignal }) {
    await ignoreNotFound(ec2.send(new DeleteVolumeCommand({ VolumeId: id }), { abortSignal }));
  },

  async leftovers(scope, { signal: abortSignal }) {
    const command = new DescribeVolumesCommand({ Filters: sweepScopeFilters(scope) });
    const { Volumes = [] } = await ec2.send(command, { abortSignal });
    return Volumes.map(({ VolumeId, Tags }) =>
      toLeftoverResource({ id: requireAwsResponseField(VolumeId, 'VolumeId') }, tagsOf(Tags)),
    );
  },
});
