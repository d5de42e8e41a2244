/**
 * Stops a node's pods as their deletion would, but keeps the pod objects, so that they start again after a reboot.
 *
 * The kubelet's graceful node shutdown fails the pods instead. A StatefulSet would then start an instance on another
 * node without the data of its host volume. That feature also leaves pods in their Services until they have stopped:
 * https://github.com/kubernetes/kubernetes/issues/116965
 */
import { z } from 'zod';
import { SHUTDOWN_GRACE_SECONDS } from '../../domain/machines/shutdown.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';
import type { RunningContainer } from './container-runtime.ts';
import { runPreStopHook, type HookOptions } from './pre-stop.ts';

export interface StopPodsOptions extends HookOptions {
  readonly node: string;
  readonly api: Pick<KubernetesApi, 'get' | 'patch'>;
}

/** The whole zone may be shutting down, so pods must also stop without an API server. */
const API_TIMEOUT_MS = 3_000;
/** As with the kubelet, a container gets this long after a hook that has used up the grace period. */
const MIN_STOP_SECONDS = 2;

const podSchema = z.object({
  metadata: z.object({ namespace: z.string(), name: z.string(), uid: z.string() }),
  spec: z.object({ initContainers: z.array(z.object({ name: z.string() })).default([]) }),
});
type Pod = z.output<typeof podSchema>;

const namespaceOf = ({ labels }: RunningContainer) => labels['io.kubernetes.pod.namespace'];
const uidOf = ({ labels }: RunningContainer) => labels['io.kubernetes.pod.uid'];
const nameOf = ({ labels }: RunningContainer) => labels['io.kubernetes.container.name'];

const logFailure = (action: string) => (error: unknown) =>
  console.error(`cannot ${action}: ${(error as Error).message}`);

/** Stops all containers. A failure is logged, and holds up no other container. */
export async function stopPods(options: StopPodsOptions): Promise<void> {
  const containers = await options.runtime.running();
  if (containers.length === 0) return;
  const known = (await listPods(options).catch(logFailure('take the pods out of their Services'))) ?? [];
  const stages = Object.groupBy(containers, (one) =>
    namespaceOf(one) === 'kube-system' ? 'system' : 'workloads',
  );
  for (const stage of ['workloads', 'system'] as const) {
    const byPod = Map.groupBy(stages[stage] ?? [], uidOf);
    const pods = known.filter(({ metadata }) => byPod.has(metadata.uid));
    await markNotReady(options, pods);
    await Promise.all(
      [...byPod].map(([uid, own]) => {
        const pod = pods.find(({ metadata }) => metadata.uid === uid);
        return stopPod(options, own, pod, SHUTDOWN_GRACE_SECONDS[stage]);
      }),
    );
  }
}

async function listPods({ api, node }: StopPodsOptions): Promise<Pod[]> {
  const path = `/api/v1/pods?fieldSelector=spec.nodeName%3D${node}`;
  const list = await api.get(path, AbortSignal.timeout(API_TIMEOUT_MS));
  return z.object({ items: z.array(podSchema) }).parse(list).items;
}

/** Takes pods out of their Services. The kubelet reports their readiness again after a reboot. */
async function markNotReady({ api }: StopPodsOptions, pods: readonly Pod[]): Promise<void> {
  const signal = AbortSignal.timeout(API_TIMEOUT_MS);
  const conditions = ['Ready', 'ContainersReady'].map((type) => ({
    type,
    status: 'False',
    reason: 'NodeShutdown',
    lastTransitionTime: new Date().toISOString(),
  }));
  await Promise.all(
    pods.map(({ metadata: { namespace, name, uid } }) =>
      api
        .patch(
          `/api/v1/namespaces/${namespace}/pods/${name}/status`,
          { metadata: { uid }, status: { conditions } },
          signal,
        )
        .catch(logFailure(`take ${namespace}/${name} out of its Services`)),
    ),
  );
}

/** All hooks start at once. Sidecars get their signal after the other containers have stopped, last sidecar first. */
async function stopPod(
  options: StopPodsOptions,
  containers: readonly RunningContainer[],
  pod: Pod | undefined,
  maxSeconds: number,
): Promise<void> {
  const grace = Number(containers[0]?.annotations['io.kubernetes.pod.terminationGracePeriod'] ?? 30);
  const seconds = Math.min(grace, maxSeconds);
  const end = performance.now() + seconds * 1_000;
  const sidecars = pod?.spec.initContainers.map(({ name }) => name) ?? [];
  const rankOf = (one: RunningContainer): number => {
    const at = sidecars.indexOf(nameOf(one) ?? '');
    return at < 0 ? 0 : sidecars.length - at;
  };
  const stop = async (one: RunningContainer, earlier: readonly Promise<void>[]): Promise<void> => {
    const what = `${namespaceOf(one)}/${one.labels['io.kubernetes.pod.name']}/${nameOf(one)}`;
    if (seconds > 0)
      await runPreStopHook(options, one, seconds).catch(logFailure(`run the preStop hook of ${what}`));
    await Promise.all(earlier);
    const left = Math.max(MIN_STOP_SECONDS, Math.round((end - performance.now()) / 1_000));
    await options.runtime.stop(one.id, left).catch(logFailure(`stop ${what}`));
  };
  const stops: Promise<void>[] = [];
  for (const one of containers.toSorted((a, b) => rankOf(a) - rankOf(b)))
    stops.push(stop(one, rankOf(one) === 0 ? [] : [...stops]));
  await Promise.all(stops);
}
