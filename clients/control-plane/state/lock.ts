/**
 * Lets one command at a time change the control plane. The holder keeps rewriting an object in the bucket. Another command
 * watches that object, so no clocks are compared: if it changes, the holder is alive, and otherwise it was killed.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../../connections/errors.ts';
import { readTextWithEtag, writeTextIfUnchanged } from '../../../connections/zone-store.ts';
import { CONTROL_PLANE_KEYS } from '../../../domain/control-plane/installation.ts';
import type { Bucket } from '../../../connections/control-plane/sealed-objects.ts';

/** A killed holder is replaced after this many renewals' time, by when its last AWS requests have timed out. */
const MISSED_RENEWALS = 9;

interface LockDocument {
  /** Absent if the lock is free. */
  readonly holder?: { readonly id: string; readonly name: string };
}

type StoredLock = LockDocument & { readonly etag?: string };

export class InstallationLock {
  readonly #store: Bucket;
  readonly #holder: NonNullable<LockDocument['holder']>;
  readonly #renewalMs: number;
  readonly #lost = Promise.withResolvers<never>();
  #timer: NodeJS.Timeout | undefined;
  #renewal: Promise<void> | undefined;
  /** By the wall clock, which also advances while a laptop sleeps. */
  #renewedAt = 0;
  /** Rejects if another command has taken the lock. */
  readonly lost: Promise<never> = this.#lost.promise;

  /** @param name the user and the command, for the error that a second command shows */
  constructor(store: Bucket, name: string, renewalMs = 5_000) {
    this.#store = store;
    this.#holder = { id: randomUUID(), name };
    this.#renewalMs = renewalMs;
    this.lost.catch(() => undefined);
  }

  /** Takes the lock, unless this command has it already. @throws {ClientError} if another command is running */
  async acquire(report: (line: string) => void): Promise<void> {
    if (this.#timer !== undefined) return;
    let found = await this.#read();
    if (found.holder) report(`checking whether ${found.holder.name} is still running`);
    for (let missed = 0; found.holder && missed < MISSED_RENEWALS; missed++) {
      await sleep(this.#renewalMs);
      const { etag } = found;
      found = await this.#read();
      if (found.holder && found.etag !== etag) throw busyError(found.holder?.name);
    }
    await this.#hold(found);
    this.#timer = setInterval(() => void this.#renew().catch(() => undefined), this.#renewalMs).unref();
  }

  /** The fence: called before each change. */
  async assertHeld(): Promise<void> {
    while (Date.now() - this.#renewedAt > 2 * this.#renewalMs) await this.#renew();
  }

  async release(): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    await this.#renewal?.catch(() => undefined);
    this.#renewedAt = 0;
    const found = await this.#read();
    if (this.#isOwn(found)) await this.#write({}, found);
  }

  #renew(): Promise<void> {
    return (this.#renewal ??= this.#read()
      .then((found) => (this.#isOwn(found) ? this.#hold(found) : this.#lose(found)))
      .finally(() => (this.#renewal = undefined)));
  }

  async #hold(found: StoredLock): Promise<void> {
    const began = Date.now();
    if (!(await this.#write({ holder: this.#holder }, found))) {
      // The SDK may have retried a write that had succeeded.
      const now = await this.#read();
      if (!this.#isOwn(now)) this.#lose(now);
    }
    this.#renewedAt = began;
  }

  #lose(found: LockDocument): never {
    this.#renewedAt = 0;
    this.#lost.reject(busyError(found.holder?.name));
    throw busyError(found.holder?.name);
  }

  #isOwn({ holder }: LockDocument): boolean {
    return holder?.id === this.#holder.id;
  }

  async #read(): Promise<StoredLock> {
    const found = await readTextWithEtag(this.#store.aws, this.#store.bucket, CONTROL_PLANE_KEYS.lock);
    return found === undefined ? {} : { ...(JSON.parse(found.text) as LockDocument), etag: found.etag };
  }

  #write(document: LockDocument, { etag }: StoredLock): Promise<boolean> {
    const { aws, bucket } = this.#store;
    const text = JSON.stringify({ format: 1, ...document, nonce: randomUUID() });
    return writeTextIfUnchanged(aws, { bucket, key: CONTROL_PLANE_KEYS.lock }, text, etag);
  }
}

export const busyError = (holder = 'another command'): ClientError =>
  new ClientError('refused', `Cannot change the control plane: ${holder} is changing it`, {
    expectation: 'one "zonewright control-plane" command at a time; wait until that one has ended',
  });
