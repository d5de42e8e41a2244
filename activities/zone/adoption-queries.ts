import { Context } from '@temporalio/activity';
import type { Kind } from '../../domain/resources/index.ts';
import {
  RESOURCE_KINDS_LISTABLE_BY_TAG,
  planAdoption,
  type AdoptionPlan,
} from '../../domain/plans/zone/adopt.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readLockRecord } from '../cloud/store/locks.ts';
import { readSchedules, readZoneWatchSettings } from '../cloud/store/schedules.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { findLeftovers, toRemainingResource } from './sweep-queries.ts';

export interface ZoneToAdopt {
  readonly zone: string;
  readonly environment: string;
  /** Whether to delete tagged resources that are not in the manifest. */
  readonly remove: boolean;
}

export const adoptionQueries = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  handlers: Partial<ResourceHandlers>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Plans the adoption of a zone that Temporal does not know, from the zone store and the tagged AWS resources. */
  'zone.found': asActivity(
    'find the zone',
    async ({ zone, environment, remove }: ZoneToAdopt): Promise<AdoptionPlan> => {
      const signal = Context.current().cancellationSignal;
      const wanted = { scope: { zone, environment }, kinds: RESOURCE_KINDS_LISTABLE_BY_TAG as Kind[] };
      const unreadable: string[] = [];
      const [{ manifest }, { holding }, items, watch, schedules] = await Promise.all([
        readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal),
        readLockRecord(s3, bucket, zone, signal),
        findLeftovers(handlers, wanted, signal),
        readZoneWatchSettings(s3, bucket, zone, signal),
        readSchedules(s3, bucket, [zone, environment], signal, ({ message }) => unreadable.push(message)),
      ]);
      const listed = items.map((item) => toRemainingResource(item));
      return planAdoption({ manifest, holding, listed, watch, schedules, unreadable }, remove);
    },
  ),
});
