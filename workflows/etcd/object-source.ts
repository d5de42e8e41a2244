/** Makes a backup readable on a zone's border. It changes nothing in the zone, so it needs no approval and no lock. */
import { CancellationScope, workflowInfo } from '@temporalio/workflow';
import type { z } from 'zod';
import type { BackupObjectsInput } from '../../activities/objects/backup-objects.ts';
import { HOUR } from '../../domain/durations.ts';
import type { ObjectSource } from '../../domain/objects/source.ts';
import type { objectRestoreRequest } from '../../domain/operations/objects.ts';
import { scheduleMutation, scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { pollingOptions, SHORT_ACTIVITY_OPTIONS, UNDO_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

export type ObjectRestoreRequest = z.output<typeof objectRestoreRequest>;

/** Checks that the zone can restore objects from the backup. Throws `InvalidInput` or `Conflict` if not. */
export const checkSource = ({
  bucket,
  zone,
  sourceZone = zone,
  backup,
}: ObjectRestoreRequest): Promise<ObjectSource> =>
  scheduleReadOnlyActivity['objects.source'](
    { bucket, zone, sourceZone, backup },
    { ...SHORT_ACTIVITY_OPTIONS, summary: 'checking the backup' },
  );

/** Delivers the backup's key to the borders and calls `use`. Another zone's backup is copied for as long as that runs. */
export async function withBackupOnBorder<T>(
  { bucket, zone, sourceZone = zone, namespace, isolated = false, mapRegistry }: ObjectRestoreRequest,
  source: ObjectSource,
  use: (backup: BackupObjectsInput) => Promise<T>,
): Promise<T> {
  const { workflowId, runId } = workflowInfo();
  // Without a lease, the copy is deleted even after the operation has lost the zone lock.
  const unlocked = { lease: { none: workflowId } };
  const serve = async ({ folder, snapshot, isOtherZone, attached }: ObjectSource): Promise<T> => {
    const settings = attached
      ? {}
      : await scheduleMutation['backup.deliverKey']({ zone, folder }, unlocked, {
          ...SHORT_ACTIVITY_OPTIONS,
          summary: "delivering the backup's encryption key to the border",
        });
    return use({
      bucket,
      snapshot,
      settings,
      scope: { namespace, isolated, isOtherZone, ...(mapRegistry && { mapRegistry }) },
    });
  };
  if (sourceZone === zone) return serve(source);
  const copy = { bucket, zone, id: runId };
  try {
    const options = {
      ...pollingOptions(HOUR, HOUR),
      summary: `copying the backup of ${sourceZone} for the border`,
    };
    return await serve(await scheduleMutation['objects.copyBackup']({ ...copy, source }, unlocked, options));
  } finally {
    const options = { ...UNDO_ACTIVITY_OPTIONS, summary: 'deleting the copy of the backup' };
    await CancellationScope.nonCancellable(() =>
      scheduleMutation['objects.deleteCopy'](copy, unlocked, options),
    );
  }
}
