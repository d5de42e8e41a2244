import { MINUTE } from '../../domain/durations.ts';
import type { BackupApiServerSettings } from '../../domain/backups/recovery-set.ts';
import type { Operation } from '../runtime/operation.ts';
import { CancellationScope, sleep, workflowInfo } from '@temporalio/workflow';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { scheduleMutation } from '../runtime/activities.ts';

/**
 * Has the `pki` worker deliver a backup's encryption key to the zone's current borders. Pass the result to the border
 * activity that calls `withBackupApiServer`. A failure is thrown without asking the user.
 *
 * @param folder holds the backup's `recovery.json`; one of this zone's backups, or a copy of another zone's among them
 */
export const deliverBackupKey = (
  operation: Operation,
  { zone, folder }: { readonly zone: string; readonly folder: string },
  giveUpMs: number = 5 * MINUTE,
): Promise<BackupApiServerSettings> =>
  operation.waitOrThrow['backup.deliverKey'](
    { zone, folder },
    { what: `the "pki" Temporal worker to deliver the backup's encryption key to the border`, giveUpMs },
  );

/** Delivers the key again at growing intervals while `work` runs. A proof holds no lock, so its border can be replaced. */
export async function whileDeliveringKey<T>(
  place: { readonly zone: string; readonly folder: string },
  work: () => Promise<T>,
): Promise<T> {
  const scope = new CancellationScope();
  const options = { ...SHORT_ACTIVITY_OPTIONS, summary: "delivering the backup's encryption key again" };
  const deliveries = scope.run(async () => {
    for (let delayMs = MINUTE / 2; ; delayMs *= 1.5) {
      await sleep(Math.round(delayMs));
      // The proof itself reports a key that stays missing.
      await scheduleMutation['backup.deliverKey'](
        place,
        { lease: { none: workflowInfo().workflowId } },
        options,
      ).catch(() => undefined);
    }
  });
  deliveries.catch(() => undefined);
  return work().finally(() => scope.cancel());
}
