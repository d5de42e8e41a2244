import { MINUTE } from '../../domain/durations.ts';
import type { BackupApiServerSettings } from '../../domain/backups/recovery-set.ts';
import type { Operation } from '../runtime/operation.ts';

/**
 * Has the `pki` worker deliver a backup's encryption key to the zone's current borders. Pass the result to the border
 * activity that calls `withBackupApiServer`. A failure is thrown without asking the user, so call both within one
 * `askOnFailure`: a retry then also reaches a border that was replaced meanwhile.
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
