import { Context } from '@temporalio/activity';
import { gzipSync } from 'node:zlib';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { renderedKey, type KubernetesObject, type ObjectRef } from '../../domain/zone/initial-resources.ts';
import { lastingOf, unready } from '../../domain/zone/readiness.ts';
import type { Clients } from '../cloud/clients.ts';
import type { KubernetesAccess } from '../cloud/kubernetes.ts';
import { orNoObject } from '../cloud/kubernetes-errors.ts';
import { readObject } from '../cloud/objects.ts';
import { objectsApi } from '../cloud/objects-api.ts';
import { asActivity } from '../frame/failures.ts';

export interface ResourcesWanted {
  readonly bucket: string;
  readonly digest: string;
  /** Place of the first object. */
  readonly from: number;
}

/** Characters in one answer: a payload carries 32 KiB. */
const PAGE_LENGTH = 26_000;
/** A definition of a resource may have a megabyte, most of it words. */
const MAX_BYTES = 16 * 1_048_576;
const DELAY_MS = 2_000;

/** What others rendered and sent: read where there are credentials, applied where the API server is reached. */
export const renderedLooks = ({ s3 }: Pick<Clients, 's3'>) => ({
  /** Some objects of what a zone begins with, compressed; `next` is the place of those that follow. */
  'resources.page': asActivity(
    'read initial resources',
    async ({ bucket, digest, from }: ResourcesWanted) => {
      const { namespace, objects: all } = await mustReadRendered(s3, bucket, digest);
      const objects: string[] = [];
      let length = 0;
      for (const object of all.slice(from)) {
        const packed = gzipSync(JSON.stringify(object)).toString('base64');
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
      const all = await Promise.all(digests.map((digest) => mustReadRendered(s3, bucket, digest)));
      return all.flatMap(({ namespace, objects }) => lastingOf(objects, namespace));
    },
  ),
});

async function mustReadRendered(s3: Clients['s3'], bucket: string, digest: string) {
  const name = { bucket, key: renderedKey(digest) };
  const found = await readObject(s3, name, Context.current().cancellationSignal, MAX_BYTES);
  if (found === undefined || sha256Hex(found.text) !== digest) {
    const why = found === undefined ? 'it is gone' : 'it is not what was planned';
    throw new ZonewrightError('GateFailed', `Cannot use "${bucket}/${name.key}": ${why}`);
  }
  return JSON.parse(found.text) as {
    readonly namespace: string;
    readonly objects: readonly KubernetesObject[];
  };
}

export const objectLooks = (access: KubernetesAccess) => ({
  /** Waits until each of these objects is what it shall be; says which are not, and why. */
  'objects.ready': asActivity(
    'look at objects',
    async ({ objects }: { readonly objects: readonly ObjectRef[] }) => {
      const api = objectsApi(access, Context.current().cancellationSignal);
      const looked = await Promise.all(
        objects.map(async (ref) => {
          const because = unready(ref.kind, await orNoObject(api.read(ref)));
          return because === undefined ? [] : [`${ref.kind} ${ref.name}: ${because}`];
        }),
      );
      const missing = looked.flat();
      if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
      return { ready: objects.length };
    },
  ),
});
