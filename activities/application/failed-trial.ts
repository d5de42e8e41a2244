/** Stops a failed trial while the user decides, because a pod without requests can still consume a queue or write data. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SAVED_LOGS_LABEL, type SavedLog } from '../../domain/applications/saved-logs.ts';
import { DEREGISTERED_ANNOTATION } from '../../domain/discovery/values.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import type { InstancePod } from '../service/instance-pods.ts';
import { requireOutOfServices } from '../service/kubernetes-services.ts';
import type { ApplicationCluster } from './cluster.ts';
import { replicaSetRef, type ReplicaSet } from './deployments.ts';
import { listNewPods, selectedByServices, type Versioned } from './traffic.ts';

const LIMITS = { pods: 10, lines: 1_000, bytes: 900_000 };
const LOG_TIMEOUT_MS = 5_000;

/** Leaves a trial that `goBack` has not withheld, because no old pod can serve. */
export async function stopFailedTrial(cluster: ApplicationCluster, version: Versioned): Promise<void> {
  const ref = replicaSetRef(version, version.hash);
  const set = await cluster.read<ReplicaSet>(ref);
  if (!set?.spec.replicas || !set.spec.template.metadata.annotations?.[DEREGISTERED_ANNOTATION]) return;
  const pods = await listNewPods(cluster, version);
  requireOutOfServices(await selectedByServices(cluster, version, pods));
  const { apiVersion, kind, metadata } = set;
  const logs = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: {
      name: `zonewright-logs-${metadata.uid}`,
      labels: { [SAVED_LOGS_LABEL]: version.service },
      ownerReferences: [{ apiVersion, kind, name: metadata.name, uid: metadata.uid }],
    },
    data: { logs: JSON.stringify(await readLogs(cluster, pods)) },
  };
  await cluster.api.apply(logs, version.namespace).catch((error: unknown) => {
    // A quota or a policy may forbid the ConfigMap. The bad version must stop all the same.
    if (![403, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
  });
  await cluster.api.patch(ref, { spec: { replicas: 0 } });
}

/** A retry starts new pods in the same ReplicaSet, whose logs would be mixed with the saved ones. */
export const deleteSavedLogs = (cluster: ApplicationCluster, { metadata }: ReplicaSet): Promise<boolean> =>
  cluster.api.remove({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    name: `zonewright-logs-${metadata.uid}`,
    namespace: metadata.namespace,
  });

function readLogs({ clients }: ApplicationCluster, pods: readonly InstancePod[]): Promise<SavedLog[]> {
  const runs = pods
    .toSorted((a, b) => b.restarts - a.restarts || Number(a.isUp) - Number(b.isUp))
    .slice(0, LIMITS.pods)
    .flatMap((pod) => {
      const all = [...(pod.status.initContainerStatuses ?? []), ...(pod.status.containerStatuses ?? [])];
      return all.flatMap(({ name: container, restartCount }) =>
        (restartCount > 0 ? [false, true] : [false]).map((previous) => ({ pod, container, previous, all })),
      );
    });
  return Promise.all(
    runs.map(async ({ pod: { name, namespace, number }, container, previous, all }) => {
      const request = { name, namespace, container, previous, timestamps: true, tailLines: LIMITS.lines };
      // The container may never have started, or its node may be gone.
      const log = await Promise.race([
        clients.core.readNamespacedPodLog(request).catch(() => ''),
        sleep(LOG_TIMEOUT_MS, '', { ref: false }),
      ]);
      const lines = lastLinesWithin(log, LIMITS.bytes / runs.length);
      return { instance: number, container: all.length > 1 ? container : undefined, previous, lines };
    }),
  );
}

function lastLinesWithin(log: string, bytes: number): string[] {
  const lines = log.split('\n').filter(Boolean);
  const tooOld = lines.findLastIndex((line) => (bytes -= Buffer.byteLength(JSON.stringify(line)) + 1) < 0);
  return lines.slice(tooOld + 1);
}
