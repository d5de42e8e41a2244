import { Context } from '@temporalio/activity';
import { backupFolder } from '../../domain/etcd/backup.ts';
import { encryptionKeyOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import type { SecretVersionRef } from '../../domain/recovery/plan.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { openKeyset, sealedKeySchema } from './authority-store.ts';
import { readStoredSecret } from './stored-secrets.ts';

/** Checks that KMS can still decrypt what a new zone will need. The plaintexts are discarded. */
export const recoveryKeyQueries = (
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  'recovery.keyOpens': asActivity(
    "decrypt the backup's encryption key",
    async ({ zone, backup }: { readonly zone: string; readonly backup: string }): Promise<void> => {
      const signal = Context.current().cancellationSignal;
      const set = await readRecoverySet(clients.s3, { bucket, folder: backupFolder(zone, backup) }, signal);
      const document = set && encryptionKeyOfRecoverySet(set);
      if (document?.sealed === undefined) return;
      const keyset = parseStoredJsonText(sealedKeySchema, document.text, `"${document.key}" of "${backup}"`);
      await openKeyset(clients.kms, keyset, document.sealed.place, signal);
    },
  ),

  'secrets.open': asActivity(
    'decrypt the secrets of the services',
    async ({ secrets }: { readonly secrets: readonly SecretVersionRef[] }): Promise<void> => {
      for (const secret of secrets)
        if (
          (await readStoredSecret(clients, bucket, secret, Context.current().cancellationSignal)) ===
          undefined
        )
          throw new ZonewrightError(
            'InvalidInput',
            `Cannot find version ${secret.version} of secret "${secret.name}"`,
          );
    },
  ),
});
