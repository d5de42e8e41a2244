import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import {
  ScheduleAlreadyRunning,
  WorkflowNotFoundError,
  type Client,
  type WorkflowStartOptions,
} from '@temporalio/client';
import { scheduleOptions } from '../../domain/schedules.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import {
  ZONE_WATCH_WORKFLOW_TYPE,
  zoneWatchWorkflowId,
  zoneWatchStoreKey,
  zoneWatchStartOptions,
  serializeZoneWatch,
} from '../../domain/zone/automation/watch.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readSchedules, readZoneWatchSettings } from '../cloud/store/schedules.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { putObject } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { SPOT_WATCH_WORKFLOW_TYPE, spotWatchStartOptions } from '../../domain/zone/automation/spot.ts';
import { POOL_WATCH_WORKFLOW_TYPE, poolWatchStartOptions } from '../../domain/autoscaling/watch.ts';
import { poolWatchesOf } from '../../domain/plans/zone/watches.ts';

export interface RestoredZoneAutomation {
  /** True if the zone's ZoneWatch workflow was restarted. */
  readonly watched: boolean;
  /** Ids of the schedules that were recreated. */
  readonly schedules: readonly string[];
}

interface WatchInput extends Pick<ZoneSpec, 'selfReplace'> {
  readonly zone: string;
  readonly approvedBy: string;
}

/** Activities that manage a zone's ZoneWatch workflow and Temporal schedules, and recreate them if they were lost. */
export const adoptionMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /**
   * Starts or replaces the zone's ZoneWatch workflow with the `selfReplace` settings, or stops it if there are none.
   */
  'zone.watched': asActivity(
    'start or stop the zone watch (automatic machine replacement)',
    async ({ zone, selfReplace, approvedBy }: WatchInput) => {
      const signal = Context.current().cancellationSignal;
      const Key = zoneWatchStoreKey(zone);
      if (selfReplace === undefined) {
        await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key }), { abortSignal: signal });
        await assertMayMutate('TerminateWorkflowExecution');
        await temporal.workflow
          .getHandle(zoneWatchWorkflowId(zone))
          .terminate(`stopped by ${approvedBy}`)
          .catch((error: unknown) => {
            if (!(error instanceof WorkflowNotFoundError)) throw error;
          });
        return;
      }
      const { environment, createdAt } = (
        await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal)
      ).manifest;
      const { afterSeconds, most } = selfReplace;
      const watch = { zone, environment, bucket, createdAt, approvedBy, most, afterMs: afterSeconds * 1_000 };
      await putObject(s3, { bucket, key: Key }, serializeZoneWatch(watch), undefined, { signal });
      await startWatch(temporal, ZONE_WATCH_WORKFLOW_TYPE, zoneWatchStartOptions(watch));
    },
  ),

  'zone.spotWatched': asActivity('start the spot watch', ({ zone }: { readonly zone: string }) =>
    startWatch(temporal, SPOT_WATCH_WORKFLOW_TYPE, spotWatchStartOptions(zone)),
  ),

  'zone.poolsWatched': asActivity('start the pool watch', ({ zone }: { readonly zone: string }) =>
    startWatch(temporal, POOL_WATCH_WORKFLOW_TYPE, poolWatchStartOptions(zone)),
  ),

  /**
   * Recreates the zone's ZoneWatch workflow and schedules from the zone store. Existing schedules are kept. A running
   * ZoneWatch is replaced, because it might come from a restored Temporal database and have outdated settings.
   */
  'zone.revive': asActivity(
    'recreate the zone watch (automatic machine replacement) and the Temporal schedules',
    async ({
      zone,
      environment,
    }: {
      readonly zone: string;
      readonly environment: string;
    }): Promise<RestoredZoneAutomation> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
      const watch = await readZoneWatchSettings(s3, bucket, zone, signal);
      const watched = manifest.state === 'active' && watch?.createdAt === manifest.createdAt;
      if (watched) {
        await startWatch(temporal, ZONE_WATCH_WORKFLOW_TYPE, zoneWatchStartOptions(watch));
      }
      for (const { type, startOptions } of poolWatchesOf(manifest.spec))
        await startWatch(temporal, type, startOptions(zone));
      const schedules: string[] = [];
      const warn = ({ message }: Error): void => Context.current().log.warn(message);
      for (const stored of await readSchedules(s3, bucket, [zone, environment], signal, warn)) {
        await assertMayMutate('CreateSchedule');
        try {
          await temporal.schedule.create(scheduleOptions(stored));
          schedules.push(stored.id);
        } catch (error) {
          if (!(error instanceof ScheduleAlreadyRunning)) throw error;
        }
      }
      return { watched, schedules };
    },
  ),
});

async function startWatch(temporal: Client, type: string, options: WorkflowStartOptions): Promise<void> {
  await assertMayMutate('StartWorkflowExecution');
  await temporal.workflow.start(type, options);
}
