/**
 * Reads the encryption keys of backups and the Kubernetes manifests of services, which the `pki` worker delivers to a
 * border's folder in the zone store.
 */
import { readFile } from 'node:fs/promises';
import { decryptForMachine } from '../agents/host/open-sealed.ts';
import type { MachineStore } from '../agents/host/store.ts';
import { backupKeySecretId } from '../domain/backups/recovery-set.ts';
import { encryptedForMachineSchema } from '../domain/machine-config.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';

type Store = Pick<MachineStore, 'keys' | 'get'>;

/**
 * Returns a function that reads a delivered text, or `undefined` if this border has none.
 *
 * @param keyFile the private key of the certificate `BACKUP_KEY_SEALED_FOR`
 */
export function deliveryReader(
  openStore: () => Promise<Store>,
  keyFile: string,
): (id: string) => Promise<string | undefined> {
  let store: Store | undefined;
  return async (id) => {
    store ??= await openStore();
    const text = await store.get(store.keys.secrets(id));
    if (text === undefined) return undefined;
    const sealed = parseStoredJsonText(encryptedForMachineSchema, text, `the sealed secret "${id}"`);
    return decryptForMachine(sealed, id, await readFile(keyFile, 'utf8'));
  };
}

/** Like `deliveryReader`, for a backup's key as an EncryptionConfiguration. */
export function backupKeyReader(
  openStore: () => Promise<Store>,
  keyFile: string,
): (keyId: string) => Promise<string | undefined> {
  const read = deliveryReader(openStore, keyFile);
  return (keyId) => read(backupKeySecretId(keyId));
}
