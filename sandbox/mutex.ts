import pLimit, { type LimitFunction } from 'p-limit';

/** Runs tasks with the same key one at a time, in order. Tasks with different keys run concurrently. */
export class KeyedMutex {
  readonly #locks = new Map<string, LimitFunction>();

  run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const lock = this.#locks.getOrInsertComputed(key, () => pLimit(1));
    return lock(task);
  }
}
