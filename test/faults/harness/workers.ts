import type { Variant } from './variants.ts';
import { KillableWorker } from './worker.ts';
import { ZoneWorkers } from './zone-workers.ts';

/** All Temporal workers that run operations: the central one, and the zones' workers on their borders. */
export class Workers {
  readonly #product: KillableWorker;
  readonly #zones: ZoneWorkers;

  constructor(variant: Variant | undefined, timeouts = {}) {
    this.#product = new KillableWorker(variant, undefined, timeouts);
    this.#zones = new ZoneWorkers(variant);
  }

  async start(): Promise<void> {
    await Promise.all([this.#product.start(), this.#zones.start()]);
  }

  /** Sends SIGKILL, so the workers cannot clean up. systemd restarts the zones' workers. */
  async kill(): Promise<void> {
    await Promise.all([this.#product.kill(), this.#zones.kill()]);
  }

  /** Restarts the central worker. */
  async revive(): Promise<void> {
    await this.#product.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#product.stop(), this.#zones.stop()]);
  }
}
