/** The Lease that keeps two rolls of a cluster apart. It compares no clocks, because those of two computers may differ. */
import { setTimeout as sleep } from 'node:timers/promises';
import { V1MicroTime, type V1Lease } from '@kubernetes/client-node';
import { ZonewrightError } from '../../domain/errors.ts';
import { ROLL_OBJECT } from '../../domain/node-roll/record.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { httpStatusOfKubernetesError, undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { withMutationGuard } from '../cloud/mutation-guard.ts';

/** Another process takes the Lease after it has seen no renewal for this long. */
const DURATION_MS = 15_000;
const RENEW_MS = 3_000;
/** A change needs a renewal as recent as this, which leaves its request time to arrive. */
const FRESH_MS = 5_000;
const REQUEST_MS = 5_000;

export class RollLease {
  readonly holder: string;
  readonly #access: KubernetesAccess;
  readonly #lost = Promise.withResolvers<never>();
  readonly #released = new AbortController();
  /** By the wall clock, which also runs while a laptop sleeps. */
  #renewedAt = 0;
  #renewal: Promise<void> | undefined;
  /** Rejects when another process has taken the Lease. */
  readonly lost: Promise<never> = this.#lost.promise;

  constructor(access: KubernetesAccess, holder: string) {
    this.#access = access;
    this.holder = holder;
    this.lost.catch(() => undefined);
  }

  get #leases() {
    return connectKubernetes(this.#access, AbortSignal.timeout(REQUEST_MS)).coordination;
  }

  #read(): Promise<V1Lease | undefined> {
    return undefinedIf404(this.#leases.readNamespacedLease(ROLL_OBJECT));
  }

  /** @throws {ZonewrightError} `Conflict` if another roll is running */
  async acquire(report: (line: string) => void): Promise<void> {
    const first = await this.#read();
    const running = (lease?: V1Lease): ZonewrightError =>
      new ZonewrightError(
        'Conflict',
        `Cannot roll the nodes: another roll is running (${lease?.spec?.holderIdentity ?? 'it has just begun'})`,
      );
    let seen = first;
    if (first)
      report(
        `waiting ${DURATION_MS / 1_000} s to see whether ${first.spec?.holderIdentity} is still running`,
      );
    for (const end = performance.now() + DURATION_MS; seen && performance.now() < end;) {
      await sleep(500);
      seen = await this.#read();
      if (seen && seen.metadata?.resourceVersion !== first?.metadata?.resourceVersion) throw running(seen);
    }
    await this.#write(seen).catch((error: unknown) =>
      Promise.reject(httpStatusOfKubernetesError(error) === 409 ? running() : error),
    );
    void this.#keepRenewing();
  }

  async #write(seen: V1Lease | undefined): Promise<void> {
    const at = Date.now();
    const spec = {
      holderIdentity: this.holder,
      leaseDurationSeconds: DURATION_MS / 1_000,
      renewTime: new V1MicroTime(at),
    };
    const body = { metadata: seen?.metadata ?? { ...ROLL_OBJECT }, spec };
    await (seen
      ? this.#leases.replaceNamespacedLease({ ...ROLL_OBJECT, body })
      : this.#leases.createNamespacedLease({ namespace: ROLL_OBJECT.namespace, body }));
    this.#renewedAt = at;
  }

  /** An API server that is down ends nothing: the Lease is lost only if another process has taken or deleted it. */
  async #keepRenewing(): Promise<void> {
    const { signal } = this.#released;
    while (await sleep(RENEW_MS, true, { signal }).catch(() => false))
      await this.#renew().catch(() => undefined);
  }

  #renew(): Promise<void> {
    const renew = async (): Promise<void> => {
      const seen = await this.#read();
      if (seen?.spec?.holderIdentity === this.holder) return this.#write(seen);
      const error = new ZonewrightError(
        'Fenced',
        `Cannot go on: ${seen?.spec?.holderIdentity ?? 'another process'} has taken the roll over`,
      );
      this.#renewedAt = 0;
      this.#lost.reject(error);
      throw error;
    };
    // The renewal is the check itself.
    return (this.#renewal ??= withMutationGuard(async () => undefined, renew).finally(
      () => (this.#renewal = undefined),
    ));
  }

  /** Call it before each change. @throws {ZonewrightError} `Fenced` */
  async assertHeld(): Promise<void> {
    if (Math.abs(Date.now() - this.#renewedAt) > FRESH_MS) await this.#renew();
  }

  /** If this fails, the next roll waits for the Lease to expire. */
  async release(): Promise<void> {
    this.#released.abort();
    try {
      await this.#renewal;
      const seen = await this.#read();
      if (seen?.spec?.holderIdentity !== this.holder) return;
      const body = { preconditions: { resourceVersion: seen.metadata?.resourceVersion ?? '' } };
      await this.#leases.deleteNamespacedLease({ ...ROLL_OBJECT, body });
    } catch {
      // See above.
    }
  }
}
