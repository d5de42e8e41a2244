import type { KubernetesApi } from '../host/kubernetes.ts';
import type { Pod } from '../host/pods.ts';
import { readinessGatePatch } from './pod.ts';

/** Keeps each pod's readiness gate in sync with whether it is serving. Pods are patched concurrently. */
export class ReadinessGates {
  readonly #api: KubernetesApi;
  readonly #patching = new Map<string, string>();
  readonly #signal: AbortSignal;
  readonly #retry: () => void;

  /** @param retry called when a failed patch should be retried */
  constructor(api: KubernetesApi, signal: AbortSignal, retry: () => void) {
    this.#api = api;
    this.#signal = signal;
    this.#retry = retry;
  }

  reconcile(pods: readonly Pod[]): void {
    for (const pod of pods) {
      const { uid, resourceVersion } = pod.metadata;
      const patch = readinessGatePatch(pod, new Date());
      // A patch counts as in flight until the watch delivers a new resource version.
      if (patch === undefined || this.#patching.get(uid) === resourceVersion) continue;
      this.#patching.set(uid, resourceVersion);
      void this.#send(pod, patch);
    }
    const currentUids = new Set(pods.map(({ metadata }) => metadata.uid));
    for (const uid of this.#patching.keys()) if (!currentUids.has(uid)) this.#patching.delete(uid);
  }

  async #send({ metadata: { namespace, name, uid } }: Pod, patch: object): Promise<void> {
    try {
      await this.#api.patch(`/api/v1/namespaces/${namespace}/pods/${name}/status`, patch, this.#signal);
    } catch (error) {
      if (this.#signal.aborted) return;
      console.error(`presence: ${(error as Error).message}`);
      this.#patching.delete(uid);
      setTimeout(this.#retry, 1_000).unref();
    }
  }
}
