import { DAY } from '../../domain/durations.ts';
import type { MachineFiles } from '../host/files.ts';

/** How long to keep unused credential files. A rollout can be undone a day later, and the old instances need them. */
const UNUSED_MS = 2 * DAY;

/** Deletes the folders `<root>/<service>/<digest>` that no pod on this node has used for two days. */
export class UnusedFolderCleaner {
  readonly #files: MachineFiles;
  readonly #root: string;
  readonly #since = new Map<string, number>();

  constructor(files: MachineFiles, root: string) {
    this.#files = files;
    this.#root = root;
  }

  /** Deletes the folders that have been unused for too long. @param used the folders that this node's pods need */
  remove(used: ReadonlySet<string>, now: number): void {
    for (const service of this.#files.list(this.#root))
      for (const digest of this.#files.list(`${this.#root}/${service}`)) {
        const folder = `${this.#root}/${service}/${digest}`;
        const since = this.#since.get(folder) ?? now;
        if (used.has(folder)) this.#since.delete(folder);
        else if (now - since < UNUSED_MS) this.#since.set(folder, since);
        else this.#files.remove(folder);
      }
  }
}
