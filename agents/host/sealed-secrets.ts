import { encryptedForMachineSchema } from '../../domain/machine-config.ts';
import {
  requestIdForServiceSecrets,
  secretValuesSchema,
  type SecretValues,
} from '../../domain/services/spec/secrets.ts';
import type { MachineFiles } from './files.ts';
import { ensureKey, createSigningRequest } from './key-pairs.ts';
import { decryptForMachine } from './open-sealed.ts';
import type { MachineStore } from './store.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';

/** Path, without `.key`, of the private key that decrypts this machine's secrets. */
const KEY = '/var/lib/zonewright/secrets';

/** Requests and decrypts secrets. They are encrypted for a key that never leaves this machine. */
export class SealedSecrets {
  readonly #files: MachineFiles;
  readonly #store: MachineStore;

  constructor(files: MachineFiles, store: MachineStore) {
    this.#files = files;
    this.#store = store;
  }

  /** Uploads a request for a set of secrets. @param id a service name, or the id of another set such as sign-in */
  async ask(id: string): Promise<void> {
    const request = requestIdForServiceSecrets(id);
    await this.#store.put(
      this.#store.keys.request(request),
      createSigningRequest(await this.#key(), request),
    );
  }

  /** Returns the secrets in the latest response; empty if there is none yet. */
  async read(id: string): Promise<SecretValues> {
    const response = await this.#store.get(this.#store.keys.secrets(id));
    if (response === undefined) return [];
    const key = await this.#key();
    try {
      const sealed = parseStoredJsonText(
        encryptedForMachineSchema,
        response,
        'the sealed secrets of a service',
      );
      return secretValuesSchema.parse(
        JSON.parse(decryptForMachine(sealed, requestIdForServiceSecrets(id), key)),
      );
    } catch (error) {
      // Treat unreadable secrets as missing, so that the agent requests them again.
      console.error(`cannot read the secrets of ${id}: ${(error as Error).message}`);
      return [];
    }
  }

  #key = (): Promise<string> => ensureKey(this.#files, KEY, 'root');
}
