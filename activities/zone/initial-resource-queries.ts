import { Context } from '@temporalio/activity';
import { gzipSync } from 'node:zlib';
import pMap from 'p-map';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { exactJson } from '../../domain/input/exact-json.ts';
import { refOf, type ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { failureOf, lastingOf, unready } from '../../domain/zone/kubernetes/readiness.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import { objectsApi } from '../cloud/kubernetes/objects-api.ts';
import {
  readRendered,
  readStage,
  type StagedObject,
  type StageRef,
} from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';

export interface ResourcesWanted {
  readonly bucket: string;
  readonly digest: string;
  /** Place of the first object. */
  readonly from: number;
}

/** Characters in one answer: a payload carries 32 KiB. */
const PAGE_LENGTH = 26_000;
const DELAY_MS = 2_000;

/** What others rendered and sent: read where there are credentials, applied where the API server is reached. */
export const renderedQueries = ({ s3 }: Pick<Clients, 's3'>) => ({
  /** Some objects of what a zone begins with, compressed; `next` is the place of those that follow. */
  'resources.page': asActivity(
    'read initial resources',
    async ({ bucket, digest, from }: ResourcesWanted) => {
      const { namespace, objects: all } = await readRendered(s3, bucket, digest);
      const objects: string[] = [];
      let length = 0;
      for (const object of all.slice(from)) {
        const packed = gzipSync(exactJson(object)).toString('base64');
        length += packed.length;
        if (length > PAGE_LENGTH && objects.length > 0) break;
        objects.push(packed);
      }
      const next = from + objects.length;
      return { namespace, objects, ...(next < all.length ? { next } : {}) };
    },
  ),

  /** Those objects of what a zone has begun with that are to go on working. */
  'resources.lasting': asActivity(
    'read initial resources',
    async ({ bucket, digests }: { readonly bucket: string; readonly digests: readonly string[] }) => {
      const all = await Promise.all(digests.map((digest) => readRendered(s3, bucket, digest)));
      return all.flatMap(({ namespace, objects, stages }) => {
        // Not hooks, which may have been deleted.
        const awaited = stages && new Set(stages.flatMap((stage) => stage.awaited));
        return lastingOf(
          objects.filter((_, at) => awaited?.has(at) ?? true),
          namespace,
        );
      });
    },
  ),
});

export const storedResourceQueries = (access: KubernetesAccess, s3: Clients['s3']) => ({
  /** Waits until what a stage awaits is ready. Fails as soon as one of its jobs or pods has failed. */
  'resources.ready': asActivity('check objects', async (ref: StageRef) => {
    const { namespace, awaited } = await readStage(s3, ref);
    const api = objectsApi(access, Context.current().cancellationSignal);
    const check = async ({ object, label }: StagedObject): Promise<string[]> => {
      const seen = await orNoObject(api.read(refOf(object, namespace)));
      const failure = failureOf(object, seen);
      if (failure !== undefined) throw new ZonewrightError('GateFailed', `${label} has failed: ${failure}`);
      const because = unready(object, seen);
      return because === undefined ? [] : [`${label}: ${because}`];
    };
    const missing = (await pMap(awaited, check, { concurrency: 8 })).flat();
    if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
    return { ready: awaited.length };
  }),
});

export const objectQueries = (access: KubernetesAccess) => ({
  /** Waits until each of these objects is what it shall be; says which are not, and why. */
  'objects.ready': asActivity(
    'look at objects',
    async ({ objects }: { readonly objects: readonly ObjectRef[] }) => {
      const api = objectsApi(access, Context.current().cancellationSignal);
      const looked = await Promise.all(
        objects.map(async (ref) => {
          const because = unready(ref, await orNoObject(api.read(ref)));
          return because === undefined ? [] : [`${ref.kind} ${ref.name}: ${because}`];
        }),
      );
      const missing = looked.flat();
      if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
      return { ready: objects.length };
    },
  ),
});
