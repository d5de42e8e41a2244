import {
  STANDBY_LIST_ID,
  standbyListSchema,
  type StandbyService,
} from '../../domain/services/state/standby.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { MachineStore } from '../host/store.ts';

/** The services that may move to this node, as the `pki` worker last listed them. */
export class StandbyServices {
  readonly #store: MachineStore;
  #text: string | undefined;
  #services: readonly StandbyService[] = [];

  constructor(store: MachineStore) {
    this.#store = store;
  }

  all = (): readonly StandbyService[] => this.#services;

  /** Reads the list again, and returns whether it has changed. */
  async refresh(): Promise<boolean> {
    const key = this.#store.keys.secrets(STANDBY_LIST_ID);
    const text = await this.#store.get(key);
    if (text === undefined || text === this.#text) return false;
    this.#services = parseStoredJsonText(standbyListSchema, text, `"${key}"`).services;
    this.#text = text;
    return true;
  }
}
