/** Delivers the key that encrypts a backup's Secrets to a zone's borders, through the zone store. */
import { hash } from 'node:crypto';
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { backupsPrefix } from '../../domain/etcd/backup.ts';
import {
  BACKUP_KEY_SEALED_FOR,
  backupKeySecretId,
  encryptionKeyOfRecoverySet,
  manifestOfRecoverySet,
  type BackupApiServerSettings,
} from '../../domain/backups/recovery-set.ts';
import { membersOf } from '../../domain/pki/keyset.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { FORMAT_METADATA, parseStoredDocument, parseStoredJsonText } from '../../domain/store/formats.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { deleteS3ObjectVersion, putObject, readObject } from '../cloud/store/objects.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { asActivity } from '../runtime/failures.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { openKeyset, sealedKeySchema } from './authority-store.ts';
import { machineStoreKeys } from './machine-document.ts';
import { encryptForMachine } from './seal-for-machine.ts';
import { encryptionConfigurationFor } from './secrets-encryption.ts';
import { MAX_BUNDLE_BYTES } from '../../domain/services/spec/deployment.ts';

type Store = Pick<WorkerAwsClients, 's3' | 'kms'>;

export interface DeliverBackupKeyInput {
  /** The zone whose borders get the key. */
  readonly zone: string;
  /** The folder that holds `recovery.json`. It must be among this zone's backups, but can be a copy from another zone. */
  readonly folder: string;
}

export const backupKeyMutations = (clients: Store, { bucket }: StoreSettings) => ({
  /**
   * Opens the encryption key in a backup's recovery set, and encrypts it for each border of the zone. Any client of
   * Temporal can send this task, so a zone gets only keys from its own backups folder, which no machine can write to.
   */
  'backup.deliverKey': asActivity(
    "deliver the backup's encryption key",
    async ({ zone, folder }: DeliverBackupKeyInput): Promise<BackupApiServerSettings> => {
      const signal = Context.current().cancellationSignal;
      if (!folder.startsWith(backupsPrefix(zone)) || !folder.endsWith('/') || folder.includes('/../'))
        throw new ZonewrightError(
          'InvalidInput',
          `Cannot deliver the encryption key of "${folder}" to zone "${zone}": expected a folder in "${backupsPrefix(zone)}"`,
        );
      const set = await readRecoverySet(clients.s3, { bucket, folder }, signal);
      if (set === undefined) return {};
      const { serviceCidr } = manifestOfRecoverySet(set).spec.kubernetes;
      const document = encryptionKeyOfRecoverySet(set);
      if (document?.sealed === undefined) return { serviceCidr };
      const keyset = parseStoredJsonText(sealedKeySchema, document.text, `"${document.key}" of "${folder}"`);
      const opened = await openKeyset(clients.kms, keyset, document.sealed.place, signal).catch(
        (cause: Error) => {
          // Node's crypto has no code for this error, and an unknown error would be retried.
          if (!cause.message.includes('unable to authenticate data')) throw cause;
          const message = `Cannot open "${document.key}" in the recovery set of "${folder}": it is damaged`;
          throw new ZonewrightError('GateFailed', message, { cause });
        },
      );
      // All backups with the same keys share one id, so a border's folder does not grow with each backup.
      const ciphertexts = membersOf(keyset).map(({ key }) => key.ciphertext);
      const keyId = hash('sha256', ciphertexts.join()).slice(0, 16);
      const text = encryptionConfigurationFor(...opened.map(({ keyPem }) => keyPem));
      const secret = { id: backupKeySecretId(keyId), text };
      await deliverToBorders(clients, bucket, zone, secret, signal);
      return { keyId, serviceCidr };
    },
  ),
});

/** Encrypts a text with the public key of each border's Temporal worker, and writes it to that border's folder. */
export async function deliverToBorders(
  { s3 }: Store,
  bucket: string,
  zone: string,
  { id, text }: { readonly id: string; readonly text: string },
  signal: AbortSignal,
): Promise<void> {
  const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
  const borders = manifest.made
    // An entry gets its `ref` after the signer has verified the machine's identity.
    .filter(({ kind, ref }) => kind === 'machine-certificates' && ref !== undefined)
    .map(({ step, plan }) =>
      parseStoredDocument(machineCertificates.plan, plan, `the plan of step "${step}"`),
    )
    .filter(({ role }) => role === 'border');
  for (const keys of borders.map(machineStoreKeys)) {
    const request = await readObject(
      s3,
      { bucket, key: keys.request(BACKUP_KEY_SEALED_FOR) },
      signal,
      16_384,
    );
    // The border is being removed.
    if (request === undefined) continue;
    const location = { bucket, key: keys.secrets(id) };
    const previous = await readObject(s3, location, signal, 8 * MAX_BUNDLE_BYTES);
    const sealed = JSON.stringify(encryptForMachine(request.text, id, text));
    await putObject(s3, location, sealed, undefined, { signal, metadata: FORMAT_METADATA });
    if (previous !== undefined && previous.versionId !== 'null')
      await deleteS3ObjectVersion(s3, location, previous.versionId, signal);
  }
}
