import { ApiServerError, type KubernetesApi } from '../host/kubernetes.ts';
import type { Pod } from '../host/pods.ts';
import { readinessGatePatch } from './pod.ts';

/** How many pods are patched at a time. The others wait, and are patched only if they still need it by then. */
const CONCURRENT_PATCHES = 4;
const RETRY_MS = 1_000;

/** Keeps each pod's readiness gate in sync with whether it is serving. */
export class ReadinessGates {
  readonly #api: Pick<KubernetesApi, 'patch'>;
  readonly #signal: AbortSignal;
  #pods: readonly Pod[] = [];
  /** The versions of pods that need no patch, or whose patch was sent. The watch delivers each version as a new object. */
  readonly #handled = new WeakSet<Pod>();
  /** Uids of the pods that are being patched. */
  readonly #patching = new Set<string>();

  constructor(api: Pick<KubernetesApi, 'patch'>, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** @param pods all service pods on this node */
  reconcile(pods: readonly Pod[]): void {
    this.#pods = pods;
    this.#sendMore();
  }

  #sendMore(): void {
    for (const pod of this.#pods) {
      if (this.#patching.size >= CONCURRENT_PATCHES || this.#signal.aborted) return;
      if (this.#handled.has(pod) || this.#patching.has(pod.metadata.uid)) continue;
      this.#handled.add(pod);
      const patch = readinessGatePatch(pod, new Date());
      if (patch !== undefined) void this.#send(pod, patch);
    }
  }

  async #send(pod: Pod, patch: object): Promise<void> {
    const { namespace, name, uid } = pod.metadata;
    this.#patching.add(uid);
    try {
      await this.#api.patch(`/api/v1/namespaces/${namespace}/pods/${name}/status`, patch, this.#signal);
    } catch (error) {
      const isGone = error instanceof ApiServerError && error.status === 404;
      if (!isGone && !this.#signal.aborted) {
        console.error(`presence: ${(error as Error).message}`);
        setTimeout(() => {
          this.#handled.delete(pod);
          this.#sendMore();
        }, RETRY_MS).unref();
      }
    }
    this.#patching.delete(uid);
    this.#sendMore();
  }
}
