/** Reads which release each machine of a zone runs. Clients use clients/zones/releases.ts. */
import { paginateDescribeImages } from '@aws-sdk/client-ec2';
import { everything } from '../../domain/pages.ts';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';
import { findReleases, type MachineRelease, type ReleaseSources } from '../../domain/zone/releases.ts';
import type { Clients } from './clients.ts';
import { readObject } from './objects.ts';
import { tagsOf } from './tags.ts';

/** @param role only the machines of this role */
export function machineReleases(
  { ec2, s3 }: Pick<Clients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'made'>,
  signal: AbortSignal,
  role?: string,
): Promise<MachineRelease[]> {
  const sources: ReleaseSources = {
    imageTags: async (ids) => {
      // A filter, because `ImageIds` fails the whole request if one image has been deregistered.
      const Filters = [{ Name: 'image-id', Values: [...ids] }];
      const pages = paginateDescribeImages({ client: ec2 }, { Filters }, { abortSignal: signal });
      const images = await everything(pages, (page) => page.Images);
      return new Map(images.map(({ ImageId = '', Tags }) => [ImageId, tagsOf(Tags)]));
    },
    text: async (name) => (await readObject(s3, name, signal))?.text,
  };
  return findReleases(manifest, sources, role);
}
