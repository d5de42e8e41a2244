/** Writes a director's EncryptionConfiguration. The API server rereads the file every minute. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  encryptedForMachineSchema,
  type MachineCertificates,
  type MachineConfig,
} from '../../domain/machine-config.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import {
  API_SERVER_ENCRYPTION_FLAGS,
  directorEncryptionKeys,
  directorEncryptionSchema,
  ENCRYPTION_CONFIG_PATH,
  hasEncryptionFlags,
  renderEncryptionConfiguration,
  SECRETS_ENCRYPTION_KEY,
  type DirectorEncryption,
} from '../../domain/pki/secrets-encryption.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { MachineFiles } from '../host/files.ts';
import { decryptForMachine } from '../host/open-sealed.ts';
import type { MachineStore } from '../host/store.ts';
import { commandOfUnit } from '../host/systemd.ts';
import type { JoinDependencies } from './machine.ts';

/** The director's own copy of its keys and write mode, so that a reboot needs nothing from the zone store. */
const STATE_PATH = '/etc/zonewright/pki/secrets-encryption.json';
const UNIT = 'kube-apiserver.service';

/** Refuses to join with an API server that would store Secrets unencrypted, and could not read encrypted ones. */
export async function assertApiServerCanEncrypt(
  { readUnitCommand = commandOfUnit }: Pick<JoinDependencies, 'readUnitCommand'>,
  { cluster }: MachineConfig,
): Promise<void> {
  if (!cluster.encryptSecrets || hasEncryptionFlags(await readUnitCommand(UNIT))) return;
  throw new Error(
    `Cannot encrypt Secrets with this image: expected ${UNIT} to have the flags ${API_SERVER_ENCRYPTION_FLAGS.join(' ')}`,
  );
}

/**
 * Writes the configuration, which has no key if the zone does not encrypt Secrets. Returns the director's settings.
 *
 * @param sealedFor the certificate whose private key decrypts the keys
 */
export async function ensureEncryptionConfiguration(
  files: MachineFiles,
  store: MachineStore,
  { cluster }: MachineConfig,
  sealedFor: CertificateProfile,
): Promise<DirectorEncryption> {
  if (!cluster.encryptSecrets) return install(files, { keys: [], write: 'plain' });
  const text = files.read(STATE_PATH) ?? (await downloadKeys(files, store, sealedFor));
  const { keys, retired = [], write } = parseStoredJsonText(directorEncryptionSchema, text, STATE_PATH);
  const isSwitched = write === 'encrypted' || (await mayWriteEncrypted(store));
  return install(files, {
    // A backup from before a rotation holds Secrets under a retired key.
    keys: cluster.etcd.restore ? [...keys, ...retired] : keys,
    write: isSwitched ? 'encrypted' : 'plain',
  });
}

/** Replaces the director's keys with those that came with a rotation order. */
export function installRotatedSecretsKeys(
  files: MachineFiles,
  { secretsKeys }: MachineCertificates,
  decryptionKey: string,
): void {
  if (secretsKeys === undefined)
    throw new Error(
      "Cannot find the keys that encrypt Secrets: expected them with the machine's certificates",
    );
  const text = decryptForMachine(secretsKeys, SECRETS_ENCRYPTION_KEY.id, decryptionKey);
  const { keys, write } = parseStoredJsonText(directorEncryptionSchema, text, 'the rotated encryption keys');
  install(files, { keys, write });
}

/** If the director has a key but does not write with it yet, waits until all directors have it, and then switches. */
export async function switchToEncryptedWrites(
  { files, pollMs }: Pick<JoinDependencies, 'files' | 'pollMs'>,
  store: MachineStore,
  { keys, write }: DirectorEncryption,
): Promise<void> {
  if (keys.length === 0 || write === 'encrypted') return;
  // An outage of the zone store must not report a serving director as failed.
  while (!(await mayWriteEncrypted(store).catch(() => false))) await sleep(5 * pollMs);
  install(files, { keys, write: 'encrypted' });
}

const mayWriteEncrypted = async (store: MachineStore): Promise<boolean> =>
  (await store.get(directorEncryptionKeys(store.keys).writeEncrypted)) !== undefined;

/** The `pki` worker stores the keys before the certificates, so they exist once the machine has its certificates. */
async function downloadKeys(
  files: MachineFiles,
  store: MachineStore,
  sealedFor: CertificateProfile,
): Promise<string> {
  const { sealed } = directorEncryptionKeys(store.keys);
  const text = await store.get(sealed);
  if (text === undefined) throw new Error(`Cannot find the key that encrypts Secrets: expected "${sealed}"`);
  const payload = parseStoredJsonText(encryptedForMachineSchema, text, `"${sealed}"`);
  return decryptForMachine(payload, SECRETS_ENCRYPTION_KEY.id, files.read(`${sealedFor.path}.key`) ?? '');
}

function install(files: MachineFiles, settings: DirectorEncryption): DirectorEncryption {
  const { keys, write } = settings;
  if (keys.length > 0) files.write({ path: STATE_PATH, text: JSON.stringify(settings), mode: 0o600 });
  const text = renderEncryptionConfiguration(keys, write);
  files.write({ path: ENCRYPTION_CONFIG_PATH, text, mode: 0o600, owner: 'kube' });
  return settings;
}
