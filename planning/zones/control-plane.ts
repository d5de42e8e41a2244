import { loadEc2Sdk, withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { collectPages } from '../../domain/pagination.ts';
import { observeControlPlane, type ControlPlaneState } from '../../domain/zone/state/control-plane.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { describeInstances } from '../account/instances.ts';

/** Reads the states of a zone's directors and borders. Activities use activities/cloud/aws/control-plane.ts. */
export const describeControlPlane = (
  context: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<ControlPlaneState> =>
  withAws(context, ({ ec2: client }) =>
    observeControlPlane(manifest, {
      instances: async (Values) => {
        const instances = await describeInstances(client, [{ Name: 'instance-id', Values }]);
        return new Map(instances.map(({ InstanceId, State }) => [InstanceId, State?.Name]));
      },
      volumes: async (Values) => {
        const Filters = [{ Name: 'volume-id', Values }];
        const pages = loadEc2Sdk().paginateDescribeVolumes({ client }, { Filters });
        const volumes = await collectPages(pages, (page) => page.Volumes);
        return new Map(volumes.map(({ VolumeId, State }) => [VolumeId, State]));
      },
    }),
  );
