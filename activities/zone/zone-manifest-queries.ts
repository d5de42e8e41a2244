import { Context } from '@temporalio/activity';
import {
  hashOfDestroyPlan,
  nextResourcesToDelete,
  type DestroyStep,
} from '../../domain/plans/zone/destroy.ts';
import {
  zoneOverview,
  selectManifestEntries,
  resourceRefsByStep,
  type ManifestEntry,
  type ManifestEntrySelector,
  type ZoneOverview,
  assertZoneIsNew,
} from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow, readManifest } from '../cloud/store/zone-manifests.ts';
import { assertObjectWritable, type S3ObjectLocation } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import { workerNodeInstanceIds } from '../../domain/zone/layout/pools.ts';

/** Activities that read excerpts of a zone manifest. A whole manifest can be too large for a workflow history. */
export const manifestQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => {
  const mustRead = (name: S3ObjectLocation) =>
    readManifestOrThrow(s3, name, Context.current().cancellationSignal);
  return {
    /** Preflight check for a new zone: it must not exist yet, and this worker must be allowed to write its manifest. */
    'manifest.writable': asActivity(
      'check that the zone manifest is writable',
      async ({ operation, ...name }: S3ObjectLocation & { readonly operation?: string }) => {
        const signal = Context.current().cancellationSignal;
        assertZoneIsNew((await readManifest(s3, name, signal))?.manifest, operation);
        await assertObjectWritable(s3, name, signal);
      },
    ),

    /** Returns the basic facts about a zone that operations need for planning. */
    'manifest.about': asActivity('read the manifest', async (name: S3ObjectLocation): Promise<ZoneOverview> =>
      zoneOverview((await mustRead(name)).manifest),
    ),

    /** Returns the instance ids of all worker nodes, by machine name. */
    'manifest.workers': asActivity('read the manifest', async (name: S3ObjectLocation) =>
      workerNodeInstanceIds((await mustRead(name)).manifest),
    ),

    /** Returns the selected resource entries of the manifest. */
    'manifest.parts': asActivity(
      'read the manifest',
      async ({
        bucket,
        key,
        ...wanted
      }: S3ObjectLocation & ManifestEntrySelector): Promise<readonly ManifestEntry[]> =>
        selectManifestEntries((await mustRead({ bucket, key })).manifest, wanted),
    ),

    /** Returns a summary of the zone, with enough detail to approve its destruction. */
    'manifest.summary': asActivity('read the manifest', async (name: S3ObjectLocation) => {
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
        kept: [...resourceRefsByStep(kept).values()].map(({ id }) => id),
        destroyHash: hashOfDestroyPlan(manifest),
      };
    }),

    /** Returns up to `limit` resources that can be deleted next, in parallel. Empty when none are left. */
    'manifest.nextToGo': asActivity(
      'read the manifest',
      async ({
        limit,
        ...name
      }: S3ObjectLocation & { readonly limit: number }): Promise<readonly DestroyStep[]> =>
        nextResourcesToDelete((await mustRead(name)).manifest).slice(0, limit),
    ),
  };
};
