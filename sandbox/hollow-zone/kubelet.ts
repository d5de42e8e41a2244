/**
 * A simulated kubelet whose pods are HTTP servers in this process. They become ready after a delay and stop at
 * once. An image from a registry whose name ends in `.invalid` cannot be pulled.
 */
import type { V1Pod } from '@kubernetes/client-node';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import pLimit from 'p-limit';
import { undefinedIf404 } from '../../activities/cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { restartWatchUntilAborted } from '../../activities/service/watch-changes.ts';
import { ApiServerError, type KubernetesApi } from '../../agents/host/kubernetes.ts';

/** The delay between binding a pod to the node and its containers becoming ready. */
export const READY_MS = 500;

export interface HollowNode {
  readonly node: string;
  /** The address range of its pods, which must be local to this machine. */
  readonly podCidr: string;
  readonly access: KubernetesAccess;
  /** Patches pod status as the registration agent does, so that each writer changes only its own conditions. */
  readonly api: KubernetesApi;
  readonly signal: AbortSignal;
}

/** Follows a watch, like a real kubelet. Listing pods on each change would distort the measurements. */
export async function runHollowKubelet(options: HollowNode): Promise<void> {
  const { node, api, signal } = options;
  const kubelet = new HollowKubelet(options);
  const isGone = (error: unknown) => error instanceof ApiServerError && error.status === 404;
  const report = (error: unknown) =>
    signal.aborted || isGone(error) || console.error(`${node}: ${String(error)}`);
  await restartWatchUntilAborted(signal, async () => {
    for await (const event of api.watch(`/api/v1/pods?watch=1&fieldSelector=spec.nodeName=${node}`, signal)) {
      const { type, object } = event as { type: string; object: V1Pod };
      if (type === 'ADDED' || type === 'MODIFIED') kubelet.sync(object).catch(report);
    }
  });
  kubelet.stop();
}

const isTrue = ({ status }: V1Pod, type: string): boolean =>
  status?.conditions?.some((one) => one.type === type && one.status === 'True') === true;

class HollowKubelet {
  readonly #options: HollowNode;
  /** By pod uid. */
  readonly #instances = new Map<string, Server>();
  /** The latest version of each running pod whose status is waiting to be checked, by uid. */
  readonly #changed = new Map<string, V1Pod>();
  readonly #deleted = new Set<string>();
  readonly #statusQueue = pLimit(4);
  #last = 1;

  constructor(options: HollowNode) {
    this.#options = options;
  }

  stop(): void {
    for (const server of this.#instances.values()) end(server);
  }

  async sync(pod: V1Pod): Promise<void> {
    const { uid = '', deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata ?? {};
    const server = this.#instances.get(uid);
    if (deletionTimestamp !== undefined) {
      this.#changed.delete(uid);
      if (server) end(server);
      this.#instances.delete(uid);
      if (deletionGracePeriodSeconds === 0 || this.#deleted.has(uid)) return;
      this.#deleted.add(uid);
      const { core } = connectKubernetes(this.#options.access, this.#options.signal);
      const { name = '', namespace = '' } = pod.metadata ?? {};
      const body = { gracePeriodSeconds: 0, preconditions: { uid } };
      await undefinedIf404(core.deleteNamespacedPod({ name, namespace, body }));
    } else if (server === undefined) {
      const created = createServer((_, response) => response.end(`${pod.spec?.containers[0]?.image}\n`));
      this.#instances.set(uid, created);
      setTimeout(() => void this.#begin(pod, created).catch(() => undefined), READY_MS);
    } else if (isTrue(pod, 'ContainersReady')) {
      this.#changed.set(uid, pod);
      await this.#statusQueue(() => this.#updateReady(uid));
    }
  }

  /** Like a kubelet's status manager, sends only a pod's latest status. */
  async #updateReady(uid: string): Promise<void> {
    const pod = this.#changed.get(uid);
    if (pod === undefined) return;
    this.#changed.delete(uid);
    const isReady = (pod.spec?.readinessGates ?? []).every(({ conditionType }) => isTrue(pod, conditionType));
    if (isReady !== isTrue(pod, 'Ready')) await this.#setConditions(pod, { Ready: isReady });
  }

  async #begin(pod: V1Pod, server: Server): Promise<void> {
    if (!this.#instances.has(pod.metadata?.uid ?? '')) return;
    const { name, image = '' } = pod.spec?.containers[0] ?? {};
    if (/^[^/]+\.invalid\//.test(image)) {
      const waiting = { reason: 'ErrImagePull', message: `failed to pull image "${image}": no such host` };
      const containerStatuses = [
        { name, image, imageID: '', ready: false, restartCount: 0, state: { waiting } },
      ];
      return this.#setConditions(pod, { ContainersReady: false, Ready: false }, { containerStatuses });
    }
    const podIP = this.#nextAddress();
    const port = pod.spec?.containers[0]?.ports?.[0]?.containerPort;
    await once(server.listen(port, podIP), 'listening');
    const status = { phase: 'Running', podIP, podIPs: [{ ip: podIP }] };
    await this.#setConditions(
      pod,
      { ContainersReady: true, Ready: !pod.spec?.readinessGates?.length },
      status,
    );
  }

  /** Cycles through the range, so that a recently used address is not reused. */
  #nextAddress(): string {
    this.#last = (this.#last + 1) % 60_000;
    const at = this.#last + 2;
    return this.#options.podCidr.replace(/\.0\.0\/16$/, `.${Math.floor(at / 250)}.${(at % 250) + 1}`);
  }

  #setConditions(
    { metadata }: V1Pod,
    are: Readonly<Record<string, boolean>>,
    more: object = {},
  ): Promise<void> {
    const conditions = Object.entries(are).map(([type, is]) => ({ type, status: is ? 'True' : 'False' }));
    const path = `/api/v1/namespaces/${metadata?.namespace}/pods/${metadata?.name}/status`;
    const body = { metadata: { uid: metadata?.uid }, status: { ...more, conditions } };
    return this.#options.api.patch(path, body, this.#options.signal);
  }
}

function end(server: Server): void {
  server.close();
  server.closeAllConnections();
}
