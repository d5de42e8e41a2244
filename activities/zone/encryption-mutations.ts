import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { publicKeysetSchema } from '../../domain/pki/keyset.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { directorEncryptionKeys, SECRETS_ENCRYPTION_KEY } from '../../domain/pki/secrets-encryption.ts';
import {
  directorsWithCertificates,
  directorsWithoutSecretsKey,
} from '../../domain/plans/zone/encrypt-secrets.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { caObjectNames } from '../pki/authority-store.ts';
import { asActivity } from '../runtime/failures.ts';

export interface DirectorAddress {
  readonly machine: string;
  readonly address: string;
  /** The name of the key that the director must write with. Absent if the zone has only ever used one. */
  readonly key?: string;
}

export const encryptionMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Tells every director to encrypt the Secrets that it writes, and returns the directors. Fails if one lacks the key. */
  'secrets.switch': asActivity(
    'tell the directors to encrypt Secrets',
    async ({
      bucket,
      zone,
    }: {
      readonly bucket: string;
      readonly zone: string;
    }): Promise<DirectorAddress[]> => {
      const signal = Context.current().cancellationSignal;
      await assertMayMutate('PutObject', manifestKey(zone));
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
      const lacking = directorsWithoutSecretsKey(manifest.made);
      if (lacking.length > 0)
        throw new ZonewrightError(
          'Conflict',
          `Cannot encrypt the Secrets of zone "${zone}": ${lacking.join(', ')} could not read them; run "zonewright zone update" again`,
        );
      const directors = directorsWithCertificates(manifest.made);
      for (const { plan } of directors) {
        const folder = zoneStoreKeysOfMachine(`${plan.roleId}:${plan.instanceId}`, plan.storePrefix);
        const key = directorEncryptionKeys(folder).writeEncrypted;
        await putObject(s3, { bucket, key }, '{}', undefined, { signal });
      }
      const key = directors[0] && (await activeKeyName(s3, directors[0].plan, signal));
      return directors.map(({ machine, plan }) => ({
        machine,
        address: String(plan.facts['privateIp']),
        ...(key !== undefined && { key }),
      }));
    },
  ),
});

async function activeKeyName(
  s3: WorkerAwsClients['s3'],
  { bucket, authorities: prefix }: { readonly bucket: string; readonly authorities: string },
  signal: AbortSignal,
): Promise<string | undefined> {
  const name = caObjectNames({ bucket, prefix, profile: SECRETS_ENCRYPTION_KEY.id }).sealedKey;
  const object = await readObject(s3, name, signal);
  return object && parseStoredJsonText(publicKeysetSchema, object.text, name.key).name;
}
