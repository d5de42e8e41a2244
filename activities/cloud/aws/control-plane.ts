import { paginateDescribeInstances, paginateDescribeVolumes, type EC2Client } from '@aws-sdk/client-ec2';
import { collectPages } from '../../../domain/pagination.ts';
import { observeControlPlane, type ControlPlaneState } from '../../../domain/zone/state/control-plane.ts';
import type { ZoneManifest } from '../../../domain/zone/state/manifest.ts';

/**
 * Reads the states of a zone's directors and borders. It uses filters, because one unknown id fails a request by ids.
 * The CLI's version is planning/zones/control-plane.ts.
 */
export const describeControlPlane = (
  client: EC2Client,
  manifest: ZoneManifest,
  abortSignal: AbortSignal,
): Promise<ControlPlaneState> =>
  observeControlPlane(manifest, {
    instances: async (Values) => {
      const Filters = [{ Name: 'instance-id', Values }];
      const pages = paginateDescribeInstances({ client }, { Filters }, { abortSignal });
      const reservations = await collectPages(pages, (page) => page.Reservations);
      const instances = reservations.flatMap(({ Instances = [] }) => Instances);
      return new Map(instances.map(({ InstanceId, State }) => [InstanceId, State?.Name]));
    },
    volumes: async (Values) => {
      const Filters = [{ Name: 'volume-id', Values }];
      const pages = paginateDescribeVolumes({ client }, { Filters }, { abortSignal });
      const volumes = await collectPages(pages, (page) => page.Volumes);
      return new Map(volumes.map(({ VolumeId, State }) => [VolumeId, State]));
    },
  });
