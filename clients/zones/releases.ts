/** Reads which release each machine of a zone runs. Activities use activities/cloud/releases.ts. */
import { loadEc2, type AwsClients } from '../../connections/aws.ts';
import { readText } from '../../connections/zone-store.ts';
import { everything } from '../../domain/pages.ts';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';
import { findReleases, type MachineRelease, type ReleaseSources } from '../../domain/zone/releases.ts';

/** @param role only the machines of this role */
export function machineReleases(
  aws: Pick<AwsClients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'made'>,
  role?: string,
): Promise<MachineRelease[]> {
  const sources: ReleaseSources = {
    imageTags: async (ids) => {
      // A filter, because `ImageIds` fails the whole request if one image has been deregistered.
      const Filters = [{ Name: 'image-id', Values: [...ids] }];
      const pages = loadEc2().paginateDescribeImages({ client: aws.ec2 }, { Filters });
      const images = await everything(pages, (page) => page.Images);
      return new Map(
        images.map(({ ImageId = '', Tags = [] }) => [
          ImageId,
          Object.fromEntries(Tags.map(({ Key = '', Value = '' }) => [Key, Value])),
        ]),
      );
    },
    text: ({ bucket, key }) => readText(aws, bucket, key),
  };
  return findReleases(manifest, sources, role);
}
