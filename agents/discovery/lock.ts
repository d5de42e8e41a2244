import type { Etcd3, Lease } from 'etcd3';

/** A lock that one border at a time holds under its lease. A dead border holds it until that lease expires. */
export class BorderLock {
  readonly #client: Etcd3;
  readonly #lease: Lease;
  readonly #key: string;
  readonly #instanceId: string;
  #isHeld = false;

  constructor(client: Etcd3, lease: Lease, key: string, instanceId: string) {
    this.#client = client;
    this.#lease = lease;
    this.#key = key;
    this.#instanceId = instanceId;
  }

  /** Acquires or keeps the lock, and returns whether this border holds it. */
  async tryToHold(): Promise<boolean> {
    const client = this.#client;
    const key = this.#key;
    const instanceId = this.#instanceId;
    const holder = await client.get(key).string();
    if (holder !== null && holder !== instanceId) return (this.#isHeld = false);
    if (this.#isHeld && holder !== null) return true;
    // Rewrite a lock from this border's previous session, or it would expire with that session's lease.
    const free =
      holder === null ? client.if(key, 'Create', '==', 0) : client.if(key, 'Value', '==', instanceId);
    const { succeeded } = await free.then(this.#lease.put(key).value(instanceId)).commit();
    return (this.#isHeld = succeeded);
  }
}
