import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { destroyHash, nextToGo, type DestroyStep } from '../../domain/zone/operations/destroy.ts';
import {
  aboutZone,
  partsOf,
  refsOf,
  type ManifestEntry,
  type PartsWanted,
  type ZoneAbout,
} from '../../domain/zone/state/manifest.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustReadManifest, readManifest } from '../cloud/store/manifests.ts';
import { mustBeWritable, type ObjectName } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import { workerInstances } from '../../domain/zone/layout/pools.ts';

/** What operations need of a zone's manifest; never the whole, which a history could not carry. */
export const manifestQueries = ({ s3 }: Pick<Clients, 's3'>) => {
  const mustRead = (name: ObjectName) => mustReadManifest(s3, name, Context.current().cancellationSignal);
  return {
    /** Says before anything is made whether a new zone's manifest can be written: none is there, and this worker may. */
    'manifest.writable': asActivity('look whether the manifest can be written', async (name: ObjectName) => {
      const signal = Context.current().cancellationSignal;
      const there = await readManifest(s3, name, signal);
      if (there !== undefined && there.manifest.state !== 'destroyed') {
        const { zone, state } = there.manifest;
        throw new ZonewrightError('Conflict', `Cannot create zone "${zone}": it is ${state}`);
      }
      await mustBeWritable(s3, name, signal);
    }),

    /** What operations on the zone plan from. */
    'manifest.about': asActivity('read the manifest', async (name: ObjectName): Promise<ZoneAbout> =>
      aboutZone((await mustRead(name)).manifest),
    ),

    /** Ids of the instances of all workers, by their machines. */
    'manifest.workers': asActivity('read the manifest', async (name: ObjectName) =>
      workerInstances((await mustRead(name)).manifest),
    ),

    /** Some parts of a zone; never all of them, which a history could not carry. */
    'manifest.parts': asActivity(
      'read the manifest',
      async ({ bucket, key, ...wanted }: ObjectName & PartsWanted): Promise<readonly ManifestEntry[]> =>
        partsOf((await mustRead({ bucket, key })).manifest, wanted),
    ),

    /** What a zone is, in short: enough to approve its destruction. */
    'manifest.summary': asActivity('read the manifest', async (name: ObjectName) => {
      const { manifest } = await mustRead(name);
      const { zone, domain, environment, state, createdAt, made, shared } = manifest;
      const kept = made.filter(({ step }) => shared.includes(step));
      return {
        zone,
        domain,
        environment,
        state,
        createdAt,
        parts: made.length - kept.length,
        kept: [...refsOf(kept).values()].map(({ id }) => id),
        destroyHash: destroyHash(manifest),
      };
    }),

    /** The next parts to unmake, at most `limit`, all of which can go at the same time; none when nothing is left. */
    'manifest.nextToGo': asActivity(
      'read the manifest',
      async ({ limit, ...name }: ObjectName & { readonly limit: number }): Promise<readonly DestroyStep[]> =>
        nextToGo((await mustRead(name)).manifest).slice(0, limit),
    ),
  };
};
