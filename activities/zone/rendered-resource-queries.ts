import { gzipSync } from 'node:zlib';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { longRunningObjects } from '../../domain/zone/kubernetes/readiness.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readRenderedResources } from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';

export interface ResourcePageInput {
  readonly bucket: string;
  readonly digest: string;
  /** Index of the first object. */
  readonly from: number;
}

/** Maximum characters per page, to stay within the 32 KiB payload limit. */
const PAGE_LENGTH = 26_000;

/** Reads the initial resources that a client rendered and uploaded. The zone's Temporal worker applies them. */
export const renderedResourceQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Returns one page of a zone's initial resources, compressed. `next` is the index where the next page starts. */
  'resources.page': asActivity(
    'read initial resources',
    async ({ bucket, digest, from }: ResourcePageInput) => {
      const { namespace, objects: all } = await readRenderedResources(s3, bucket, digest);
      const objects: string[] = [];
      let length = 0;
      for (const object of all.slice(from)) {
        const packed = gzipSync(stringifyExactJson(object)).toString('base64');
        length += packed.length;
        if (length > PAGE_LENGTH && objects.length > 0) break;
        objects.push(packed);
      }
      const next = from + objects.length;
      return { namespace, objects, ...(next < all.length ? { next } : {}) };
    },
  ),

  /** Returns the initial resources that are expected to keep running. */
  'resources.lasting': asActivity(
    'read initial resources',
    async ({ bucket, digests }: { readonly bucket: string; readonly digests: readonly string[] }) => {
      const all = await Promise.all(digests.map((digest) => readRenderedResources(s3, bucket, digest)));
      return all.flatMap(({ namespace, objects, stages }) => {
        // Exclude hooks, which may have been deleted.
        const awaited = stages && new Set(stages.flatMap((stage) => stage.awaited));
        return longRunningObjects(
          objects.filter((_, at) => awaited?.has(at) ?? true),
          namespace,
        );
      });
    },
  ),
});
