/** Keeps a drain from evicting the pods of the Deployments that it has restarted, while their replacements start. */
import type { V1Pod } from '@kubernetes/client-node';
import type { Restarts } from '../../domain/zone/kubernetes/drain.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { EvictionStatus } from '../service/pod-draining.ts';
import { whyNotReady } from './unready-pods.ts';
import { serves } from '../service/surge-pod-sets.ts';
import type { EvictionOptions } from './evictions.ts';
import { keepNode, type ScaleDownOptions } from './scale-down-guard.ts';
import { listPodsOfWorkload } from './last-pods.ts';
import {
  deploymentOfPod,
  isQuotaRefusal,
  podCreationRefusal,
  readDeployment,
  splitName,
} from '../cloud/kubernetes/sole-pods.ts';
import { held, lacksRoom, NO_ROOM_MS } from './surge-pods.ts';

export interface RestartOptions extends EvictionOptions, ScaleDownOptions {
  readonly node: string;
  readonly restarted?: Restarts | undefined;
}

/** A pod whose replacement finds no room is evicted like any other, unless that would only serve to shrink a pool. */
export async function waitForReplacements(
  cluster: KubernetesApis,
  { node, restarted, skipBudgets, terminatesAt, scaleDownSince }: RestartOptions,
  pods: readonly V1Pod[],
): Promise<EvictionStatus[]> {
  if (restarted === undefined || skipBudgets) return [];
  const serving = Map.groupBy(pods.filter(serves), deploymentOfPod);
  const waits = restarted.deployments
    .filter((name) => serving.has(name))
    .map(async (name) => {
      const deployment = await readDeployment(cluster, name);
      const all = await listPodsOfWorkload(cluster, { kind: 'Deployment', ...splitName(name) }, deployment);
      const others = all.filter(({ spec }) => spec?.nodeName !== node);
      const isLate = temporalNow() > Date.parse(restarted.at) + NO_ROOM_MS;
      const starting = others.find((pod) => !serves(pod));
      const isStuck =
        others.length === 0 || (!starting && isQuotaRefusal(deployment && podCreationRefusal(deployment)));
      // If AWS is about to terminate the machine, keep waiting: the replacement machine may still add capacity.
      if (terminatesAt === undefined && (others.some(lacksRoom) || (isStuck && isLate))) {
        if (scaleDownSince)
          throw keepNode(
            `Deployment ${name} cannot start a pod elsewhere: ${await whyNotReady(cluster, starting)}`,
          );
        return [];
      }
      const because =
        starting || others.length === 0
          ? `waiting for its replacement to serve: ${await whyNotReady(cluster, starting)}`
          : 'waiting for its Deployment to stop it';
      return serving.get(name)!.map((pod) => held(pod, because));
    });
  return (await Promise.all(waits)).flat();
}
