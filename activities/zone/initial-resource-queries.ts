import { Context } from '@temporalio/activity';
import { gzipSync } from 'node:zlib';
import pMap from 'p-map';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { objectRefOf, type ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  jobFailureReason,
  longRunningObjects,
  notReadyReason,
} from '../../domain/zone/kubernetes/readiness.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { createKubernetesObjectClient } from '../cloud/kubernetes/objects-api.ts';
import {
  readRenderedResources,
  readKubernetesObjectBatch,
  type KubernetesObjectToApply,
  type KubernetesObjectBatchRef,
} from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';

export interface ResourcePageInput {
  readonly bucket: string;
  readonly digest: string;
  /** Index of the first object. */
  readonly from: number;
}

/** Maximum characters per page, to stay within the 32 KiB payload limit. */
const PAGE_LENGTH = 26_000;
const DELAY_MS = 2_000;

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

export const storedResourceQueries = (access: KubernetesAccess, s3: WorkerAwsClients['s3']) => ({
  /** Waits until a stage's objects are ready. Fails as soon as one of its jobs or pods has failed. */
  'resources.ready': asActivity('check objects', async (ref: KubernetesObjectBatchRef) => {
    const { namespace, awaited } = await readKubernetesObjectBatch(s3, ref);
    const api = createKubernetesObjectClient(access, Context.current().cancellationSignal);
    const check = async ({ object, label }: KubernetesObjectToApply): Promise<string[]> => {
      const live = await undefinedIf404(api.read(objectRefOf(object, namespace)));
      const failure = jobFailureReason(object, live);
      if (failure !== undefined) throw new ZonewrightError('GateFailed', `${label} has failed: ${failure}`);
      const because = notReadyReason(object, live);
      return because === undefined ? [] : [`${label}: ${because}`];
    };
    const missing = (await pMap(awaited, check, { concurrency: 8 })).flat();
    if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
    return { ready: awaited.length };
  }),
});

export const kubernetesObjectQueries = (access: KubernetesAccess) => ({
  /** Waits until all these objects are ready, and reports which are not and why. */
  'objects.ready': asActivity(
    'check objects',
    async ({ objects }: { readonly objects: readonly ObjectRef[] }) => {
      const api = createKubernetesObjectClient(access, Context.current().cancellationSignal);
      const results = await Promise.all(
        objects.map(async (ref) => {
          const because = notReadyReason(ref, await undefinedIf404(api.read(ref)));
          return because === undefined ? [] : [`${ref.kind} ${ref.name}: ${because}`];
        }),
      );
      const missing = results.flat();
      if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
      return { ready: objects.length };
    },
  ),
});
