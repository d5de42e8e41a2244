/** What both clients and activities read from EC2 for a plan. It uses filters, because one unknown id fails a request by ids. */
import type { EC2Client, Filter, Instance } from '@aws-sdk/client-ec2';
import { collectPages } from '../domain/pagination.ts';
import { observeControlPlane, type ControlPlaneState } from '../domain/zone/state/control-plane.ts';
import type { ZoneManifest } from '../domain/zone/state/zone-manifest.ts';
import type { Tags } from '../domain/zone/state/releases.ts';

interface Ec2 {
  readonly ec2: EC2Client;
}

/** Loaded on first use, because it slows down the start of every command. */
const sdk = () => import('@aws-sdk/client-ec2');

export async function describeInstances(
  { ec2: client }: Ec2,
  Filters: Filter[],
  abortSignal?: AbortSignal,
): Promise<Instance[]> {
  const pages = (await sdk()).paginateDescribeInstances({ client }, { Filters }, { abortSignal });
  return collectPages(pages, (page) => page.Reservations?.flatMap(({ Instances = [] }) => Instances));
}

/** Reads the states of a zone's directors and borders. */
export const describeControlPlane = (
  aws: Ec2,
  manifest: ZoneManifest,
  abortSignal?: AbortSignal,
): Promise<ControlPlaneState> =>
  observeControlPlane(manifest, {
    instances: async (Values) => {
      const instances = await describeInstances(aws, [{ Name: 'instance-id', Values }], abortSignal);
      return new Map(instances.map(({ InstanceId, State }) => [InstanceId, State?.Name]));
    },
    volumes: async (Values) => {
      const Filters = [{ Name: 'volume-id', Values }];
      const pages = (await sdk()).paginateDescribeVolumes({ client: aws.ec2 }, { Filters }, { abortSignal });
      const volumes = await collectPages(pages, (page) => page.Volumes);
      return new Map(volumes.map(({ VolumeId, State }) => [VolumeId, State]));
    },
  });

export async function describeImageTags(
  { ec2: client }: Ec2,
  ids: readonly string[],
  abortSignal?: AbortSignal,
): Promise<Map<string, Tags>> {
  const Filters = [{ Name: 'image-id', Values: [...ids] }];
  const pages = (await sdk()).paginateDescribeImages({ client }, { Filters }, { abortSignal });
  const images = await collectPages(pages, (page) => page.Images);
  return new Map(
    images.map(({ ImageId = '', Tags = [] }) => [
      ImageId,
      Object.fromEntries(Tags.map(({ Key = '', Value = '' }) => [Key, Value])),
    ]),
  );
}
