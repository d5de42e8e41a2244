import {
  directorEncryptionKeys,
  SECRETS_ENCRYPTION_KEY,
  type DirectorEncryption,
} from '../../domain/pki/secrets-encryption.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { directorsWithoutSecretsKey } from '../../domain/zone/operations/encrypt-secrets.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putObject } from '../cloud/store/objects.ts';
import { loadCaKeyPair } from './authority-store.ts';
import { machineStoreKeys, type MachineCsr } from './machine-document.ts';
import { encryptForMachine } from './seal-for-machine.ts';
import { deriveSecretboxKey } from './secrets-encryption.ts';

/**
 * Stores the key that encrypts Secrets for a verified director, encrypted with that director's public key. The director
 * writes with it from the start only if every other director can read what it writes.
 */
export async function deliverSecretsKey(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { made }: Pick<ZoneManifest, 'made'>,
  plan: PlanOf<'machine-certificates'>,
  requests: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<void> {
  const { id, sealedFor } = SECRETS_ENCRYPTION_KEY;
  const request = requests.find(({ profile }) => profile.id === sealedFor);
  if (!plan.encryptSecrets || plan.role !== 'director' || request === undefined) return;
  const { bucket } = plan;
  const { keyPem } = await loadCaKeyPair(clients, { bucket, prefix: plan.authorities, profile: id }, signal);
  const settings: DirectorEncryption = {
    keys: [deriveSecretboxKey(keyPem)],
    write: directorsWithoutSecretsKey(made).length === 0 ? 'encrypted' : 'plain',
  };
  const sealed = JSON.stringify(encryptForMachine(request.csr.text, id, JSON.stringify(settings)));
  const key = directorEncryptionKeys(machineStoreKeys(plan)).sealed;
  await putObject(clients.s3, { bucket, key }, sealed, undefined, { signal, metadata: FORMAT_METADATA });
}
