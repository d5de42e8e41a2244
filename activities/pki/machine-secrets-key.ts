import type { PayloadEncryptedForMachine } from '../../domain/machine-config.ts';
import {
  directorEncryptionKeys,
  SECRETS_ENCRYPTION_KEY,
  type DirectorEncryption,
} from '../../domain/pki/secrets-encryption.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { directorsWithoutSecretsKey } from '../../domain/plans/zone/encrypt-secrets.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putObject } from '../cloud/store/objects.ts';
import { caObjectNames, encryptionContextOf, loadCaKeyPair, openKeyset } from './authority-store.ts';
import { machineStoreKeys, type MachineCsr } from './machine-document.ts';
import { encryptForMachine } from './seal-for-machine.ts';
import { deriveSecretboxKey } from './secrets-encryption.ts';

type Clients = Pick<WorkerAwsClients, 's3' | 'kms'>;
type Zone = Pick<ZoneManifest, 'made' | 'secretsEncryption'>;

/** Stores the keys that encrypt Secrets for a verified director that is joining. */
export async function deliverSecretsKey(
  clients: Clients,
  zone: Zone,
  plan: PlanOf<'machine-certificates'>,
  requests: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<void> {
  const sealed = await sealSecretsKeys(clients, zone, plan, requests, signal);
  if (sealed === undefined) return;
  const name = { bucket: plan.bucket, key: directorEncryptionKeys(machineStoreKeys(plan)).sealed };
  await putObject(clients.s3, name, JSON.stringify(sealed), undefined, { signal, metadata: FORMAT_METADATA });
}

/**
 * Encrypts the keys with a verified director's public key. Returns `undefined` for any other machine. The director writes
 * with them from the start only if every other director can read what it writes.
 */
export async function sealSecretsKeys(
  clients: Clients,
  { made, secretsEncryption }: Zone,
  plan: PlanOf<'machine-certificates'>,
  requests: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<PayloadEncryptedForMachine | undefined> {
  const { id, sealedFor } = SECRETS_ENCRYPTION_KEY;
  const request = requests.find(({ profile }) => profile.id === sealedFor);
  if (!plan.encryptSecrets || plan.role !== 'director' || request === undefined) return undefined;
  const location = { bucket: plan.bucket, prefix: plan.authorities, profile: id };
  const { keyset } = await loadCaKeyPair(clients, location, signal);
  const place = encryptionContextOf(caObjectNames(location).sealedKey);
  const { keys = [], retired } = Object.groupBy(
    await openKeyset(clients.kms, keyset, place, signal),
    ({ state }) =>
      // Until a restore has rewritten its Secrets, every director must read those under a retired key.
      state === 'retired' && secretsEncryption !== 'started' ? 'retired' : 'keys',
  );
  const settings: DirectorEncryption = {
    keys: keys.map(({ keyPem }) => deriveSecretboxKey(keyPem)),
    retired: retired?.map(({ keyPem }) => deriveSecretboxKey(keyPem)),
    write: directorsWithoutSecretsKey(made).length === 0 ? 'encrypted' : 'plain',
  };
  return encryptForMachine(request.csr.text, id, JSON.stringify(settings));
}
