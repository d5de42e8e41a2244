import { longRunningObjects } from '../../domain/zone/kubernetes/readiness.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readRenderedResources } from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';

/** Reads the initial resources that a client rendered and uploaded. The zone's Temporal worker applies them. */
export const renderedResourceQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Returns the initial resources that are expected to keep running. */
  'resources.lasting': asActivity(
    'read initial resources',
    async ({ bucket, digests }: { readonly bucket: string; readonly digests: readonly string[] }) => {
      const all = await Promise.all(digests.map((digest) => readRenderedResources(s3, bucket, digest)));
      return all.flatMap(({ namespace, objects, stages }) => {
        // Exclude hooks, which may have been deleted.
        const awaited = new Set(stages.flatMap((stage) => stage.awaited));
        return longRunningObjects(
          objects.filter((_, at) => awaited.has(at)),
          namespace,
        );
      });
    },
  ),
});
