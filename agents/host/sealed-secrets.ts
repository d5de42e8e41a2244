import { sealedForMachineSchema } from '../../domain/machine-config.ts';
import { secretsRequest, secretValuesSchema, type SecretValues } from '../../domain/services/spec/secrets.ts';
import type { MachineFiles } from './files.ts';
import { ensureKey, signingRequest } from './key-pairs.ts';
import { openSealed } from './open-sealed.ts';
import type { MachineStore } from './store.ts';
import { readStored } from '../../domain/store/formats.ts';

/** The key that secrets are sealed for: `.key` is added. */
const KEY = '/var/lib/zonewright/secrets';

/** Secrets on their way to this machine: they come sealed for a key that is made here and stays. */
export class SealedSecrets {
  readonly #files: MachineFiles;
  readonly #store: MachineStore;

  constructor(files: MachineFiles, store: MachineStore) {
    this.#files = files;
    this.#store = store;
  }

  /** @param id a service, or what else the machine may ask for */
  async ask(id: string): Promise<void> {
    const request = secretsRequest(id);
    await this.#store.put(this.#store.keys.request(request), signingRequest(await this.#key(), request));
  }

  /** What was answered last; nothing until then. */
  async read(id: string): Promise<SecretValues> {
    const answer = await this.#store.get(this.#store.keys.secrets(id));
    if (answer === undefined) return [];
    const key = await this.#key();
    try {
      const sealed = readStored(sealedForMachineSchema, answer, 'the sealed secrets of a service');
      return secretValuesSchema.parse(JSON.parse(openSealed(sealed, secretsRequest(id), key)));
    } catch (error) {
      // It is asked for anew, as if there were none.
      console.error(`cannot read the secrets of ${id}: ${(error as Error).message}`);
      return [];
    }
  }

  #key = (): Promise<string> => ensureKey(this.#files, KEY, 'root');
}
