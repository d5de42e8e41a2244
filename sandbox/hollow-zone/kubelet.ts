/**
 * A simulated kubelet whose pods are HTTP servers in this process. They become ready after a delay and stop at
 * once, or after the sleep of their `preStop` hook. An image from a registry whose name ends in `.invalid` cannot be pulled.
 * The pod of a Job ends instead of becoming ready. `applications.ts` has other faults.
 */
import type { V1Pod } from '@kubernetes/client-node';
import { once } from 'node:events';
import type { ListenOptions, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import { undefinedIf404 } from '../../activities/cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { restartWatchUntilAborted } from '../../activities/service/watch-changes.ts';
import { ApiServerError, type KubernetesApi } from '../../agents/host/kubernetes.ts';
import { applicationOf, createApplicationServer, READY_MS } from './applications.ts';
import { Upstreams, type Upstream } from './upstream.ts';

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

interface Condition {
  readonly type: string;
  readonly status: 'True' | 'False';
  readonly lastTransitionTime: string;
}

const isTrue = ({ status }: V1Pod, type: string): boolean =>
  status?.conditions?.some((one) => one.type === type && one.status === 'True') === true;

class HollowKubelet {
  readonly #options: HollowNode;
  /** By pod uid. */
  readonly #instances = new Map<string, AbortController>();
  /** The latest version of each running pod whose status is waiting to be checked, by uid. */
  readonly #changed = new Map<string, V1Pod>();
  /** The conditions that were last reported for each pod, by uid and type. */
  readonly #conditions = new Map<string, Map<string, Condition>>();
  readonly #deleted = new Set<string>();
  readonly #statusQueue = pLimit(4);
  readonly #upstreams: Upstreams;
  #last = 1;

  constructor(options: HollowNode) {
    this.#options = options;
    this.#upstreams = new Upstreams(options.access, options.signal);
  }

  stop(): void {
    for (const instance of this.#instances.values()) instance.abort();
  }

  async sync(pod: V1Pod): Promise<void> {
    const { uid = '', deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata ?? {};
    const instance = this.#instances.get(uid);
    if (deletionTimestamp !== undefined) {
      this.#changed.delete(uid);
      if (this.#deleted.has(uid)) return;
      this.#deleted.add(uid);
      const preStopSeconds = pod.spec?.containers[0]?.lifecycle?.preStop?.sleep?.seconds;
      if (preStopSeconds && deletionGracePeriodSeconds !== 0)
        await sleep(preStopSeconds * 1_000, undefined, { signal: this.#options.signal });
      instance?.abort();
      this.#instances.delete(uid);
      this.#conditions.delete(uid);
      if (deletionGracePeriodSeconds === 0) return;
      const { core } = connectKubernetes(this.#options.access, this.#options.signal);
      const { name = '', namespace = '' } = pod.metadata ?? {};
      const body = { gracePeriodSeconds: 0, preconditions: { uid } };
      await undefinedIf404(core.deleteNamespacedPod({ name, namespace, body }));
    } else if (instance === undefined) {
      const created = new AbortController();
      this.#instances.set(uid, created);
      await this.#run(pod, created.signal).catch((error: unknown) => {
        if (!created.signal.aborted) throw error;
      });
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

  async #run(pod: V1Pod, signal: AbortSignal): Promise<void> {
    const { name, image = '', ports, readinessProbe, securityContext } = pod.spec?.containers[0] ?? {};
    const {
      startMs = READY_MS,
      exitsAfterMs,
      flapsMs,
      closesAfterMs,
      listensAfterMs,
      isUnhealthy,
    } = applicationOf(image);
    const podIP = this.#nextAddress();
    const history = { restartCount: 0, lastState: {} };
    const report = (ready: boolean, state: object = { running: {} }): Promise<void> =>
      this.#setConditions(
        pod,
        { ContainersReady: ready, Ready: ready && !pod.spec?.readinessGates?.length },
        {
          phase: 'Running',
          podIP,
          podIPs: [{ ip: podIP }],
          containerStatuses: [{ name, image, imageID: '', ready, state, ...history }],
        },
      );
    if (securityContext?.runAsNonRoot && applicationOf(image).runsAsRoot) {
      const message = 'container has runAsNonRoot and image will run as root';
      const state = { waiting: { reason: 'CreateContainerConfigError', message } };
      const containerStatuses = [{ name, image, imageID: '', ready: false, state, ...history }];
      return this.#setConditions(pod, { Ready: false }, { phase: 'Pending', containerStatuses });
    }
    if (pod.spec?.restartPolicy !== 'Always') {
      await report(false);
      await sleep(startMs, undefined, { signal });
      const exitCode = exitsAfterMs === undefined ? 0 : 1;
      const state = { terminated: { exitCode, message: exitCode === 0 ? 'done' : 'simulated crash' } };
      const containerStatuses = [{ name, image, imageID: '', ready: false, state, ...history }];
      return this.#setConditions(
        pod,
        {},
        { phase: exitCode === 0 ? 'Succeeded' : 'Failed', containerStatuses },
      );
    }
    for (const sidecar of pod.spec?.containers.slice(1) ?? [])
      if (sidecar.ports?.[0])
        await serve(sidecar.image ?? '', { host: podIP, port: sidecar.ports[0].containerPort }, signal);
    for (; ; history.restartCount += 1) {
      const startedAt = new Date().toISOString();
      await sleep(startMs, undefined, { signal });
      if (/^[^/]+\.invalid\//.test(image))
        return report(false, {
          waiting: { reason: 'ErrImagePull', message: `failed to pull image "${image}": no such host` },
        });
      if (listensAfterMs !== undefined)
        await report(!readinessProbe).then(() => sleep(listensAfterMs, undefined, { signal }));
      const upstream = await this.#upstreams.of(pod);
      const exit = await serve(image, { host: podIP, port: ports?.[0]?.containerPort }, signal, upstream);
      if (closesAfterMs !== undefined) setTimeout(exit, closesAfterMs).unref();
      if (exitsAfterMs !== 0) await report(!(isUnhealthy && readinessProbe?.httpGet));
      if (flapsMs !== undefined)
        for (let ready = false; ; ready = !ready) await report(await sleep(flapsMs, ready, { signal }));
      if (exitsAfterMs === undefined) return;
      await sleep(exitsAfterMs, undefined, { signal });
      exit();
      history.lastState = {
        terminated: { startedAt, exitCode: 1, reason: 'Error', message: 'simulated crash' },
      };
      await report(false, history.lastState);
    }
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
    const conditions = Object.entries(are).map(([type, is]) =>
      this.#updateCondition(metadata?.uid ?? '', type, is ? 'True' : 'False'),
    );
    const path = `/api/v1/namespaces/${metadata?.namespace}/pods/${metadata?.name}/status`;
    const body = { metadata: { uid: metadata?.uid }, status: { ...more, conditions } };
    return this.#options.api.patch(path, body, this.#options.signal);
  }

  /** Like a real kubelet, keeps `lastTransitionTime` until the status changes. Rollbacks and drains wait on that time. */
  #updateCondition(uid: string, type: string, status: Condition['status']): Condition {
    const reported = this.#conditions.get(uid) ?? new Map<string, Condition>();
    const last = reported.get(type);
    const condition =
      last?.status === status ? last : { type, status, lastTransitionTime: new Date().toISOString() };
    this.#conditions.set(uid, reported.set(type, condition));
    return condition;
  }
}

/** Starts a pod's server. Returns a function that ends it and cuts its connections, as the signal also does. */
async function serve(
  image: string,
  address: ListenOptions,
  signal: AbortSignal,
  upstream?: Upstream,
): Promise<() => void> {
  const server = createApplicationServer(image, upstream);
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  const exit = (): void => {
    signal.removeEventListener('abort', exit);
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  signal.addEventListener('abort', exit);
  await once(server.listen(address), 'listening');
  return exit;
}
