import { Context } from '@temporalio/activity';
import { backupFolder } from '../../domain/etcd/backup.ts';
import { encryptionKeyOfRecoverySet, type RecoverySet } from '../../domain/backups/recovery-set.ts';
import type { SecretVersionRef } from '../../domain/plans/recovery/recover.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { openKeyset, sealedKeySchema } from './authority-store.ts';
import { readStoredSecret } from './stored-secrets.ts';
import { committedServicesOf } from '../../domain/recovery/source.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import { openBundle } from '../cloud/store/bundles.ts';

/** Checks that KMS can still decrypt what a new zone will need. The plaintexts are discarded. */
export const recoveryKeyQueries = (
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  'recovery.keyOpens': asActivity(
    "decrypt the backup's encryption key and manifests",
    async ({ zone, backup }: { readonly zone: string; readonly backup: string }): Promise<void> => {
      const signal = Context.current().cancellationSignal;
      const set = await readRecoverySet(clients.s3, { bucket, folder: backupFolder(zone, backup) }, signal);
      if (set === undefined) return;
      await assertBundlesOpen(clients, bucket, set, signal);
      const document = encryptionKeyOfRecoverySet(set);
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

/** A drill runs the restored objects instead of applying the manifests, so only this check shows that a recovery could. */
async function assertBundlesOpen(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  set: RecoverySet,
  signal: AbortSignal,
): Promise<void> {
  for (const [service, { from }] of Object.entries(committedServicesOf(set))) {
    if (from === undefined) continue;
    const refuse = (reason: string, cause?: unknown): never => {
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot read the manifests of "${service}": ${reason}. "zonewright etcd import ${set.zone} ${set.backup}" puts them back from a replica. ` +
          `Without one, create an empty zone, restore its objects with "--from-zone ${set.zone}", and apply the services' files`,
        { cause },
      );
    };
    const text = await openBundle(clients, bucket, from.bundle, signal).catch((error: unknown) => {
      if (!(error instanceof ZonewrightError) || error.type !== 'InvalidInput') throw error;
      return refuse(error.message, error);
    });
    if (text === undefined) refuse(`the zone store has no "${bundleKey(from.bundle)}"`);
  }
}
