import type { PlanOf } from '../../domain/resources/index.ts';
import { requestIdForServiceSecrets, type SecretValues } from '../../domain/services/spec/secrets.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  MAX_ENCRYPTED_RESOURCES_BYTES,
  RESOURCE_SECRETS_ID,
  resourceSecretsKey,
  resourceSecretsSchema,
} from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { parseObjectJson, putObject, readObject } from '../cloud/store/objects.ts';
import { decryptWithKmsDataKey } from '../cloud/store/sealing.ts';
import { machineStoreKeys } from './machine-document.ts';
import { encryptForMachine } from './seal-for-machine.ts';

/** Delivers the Secrets of the zone's resources to a border that requests them while a creation or update applies them. */
export async function deliverResourceSecrets(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { zone, state, facts, settingsUpdate }: Pick<ZoneManifest, 'zone' | 'state' | 'facts' | 'settingsUpdate'>,
  plan: PlanOf<'machine-certificates'>,
  signal: AbortSignal,
): Promise<void> {
  const applied = state === 'creating' ? (facts?.resources ?? []) : settingsUpdate?.resources?.apply;
  if (plan.role !== 'border' || applied === undefined) return;
  const { bucket } = plan;
  const purpose = requestIdForServiceSecrets(RESOURCE_SECRETS_ID);
  const request = await readObject(
    s3,
    { bucket, key: machineStoreKeys(plan).request(purpose) },
    signal,
    16_384,
  );
  if (request === undefined) return;
  const name = { bucket, key: resourceSecretsKey(zone) };
  // Allow three times the plaintext limit: JSON escaping can double the size, and Base64 adds a third.
  const stored = await readObject(s3, name, signal, 3 * MAX_ENCRYPTED_RESOURCES_BYTES);
  if (stored === undefined) return;
  const text = await decryptWithKmsDataKey(
    kms,
    parseObjectJson(stored.text, name),
    `${bucket}/${name.key}`,
    signal,
  );
  const entries = parseStoredJsonText(resourceSecretsSchema, text, `the encrypted content of "${name.key}"`);
  const values: SecretValues = applied.flatMap(({ digest }) => {
    const value = entries[digest];
    return value === undefined ? [] : [{ name: digest, version: '', value }];
  });
  const answer = JSON.stringify(encryptForMachine(request.text, purpose, JSON.stringify(values)));
  const key = machineStoreKeys(plan).secrets(RESOURCE_SECRETS_ID);
  await putObject(s3, { bucket, key }, answer, undefined, { signal, metadata: FORMAT_METADATA });
}
