import { Context } from '@temporalio/activity';
import { RESTARTED_AT } from '../../domain/applications/deployment.ts';
import type { Restarts } from '../../domain/zone/kubernetes/drain.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import {
  isQuotaRefusal,
  podCreationRefusal,
  readDeployment,
  readyPodsIfRestartable,
  splitName,
} from '../cloud/kubernetes/sole-pods.ts';
import { listPodsOfWorkload } from './last-pods.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { mapWrites } from '../runtime/map-writes.ts';

export const restartMutations = (access: KubernetesAccess) => ({
  /** Leaves out the Deployments that have changed since the node was described, whose change a policy refuses, or whose quota has no room for another pod. */
  'deployments.restart': asActivity(
    'restart the Deployments',
    async ({ deployments, at }: Restarts): Promise<Restarts> => {
      const cluster = connectKubernetes(access, Context.current().cancellationSignal);
      const done = await mapWrites(deployments, (name) => restart(cluster, name, at), BOUNDED_CONCURRENCY);
      return { deployments: deployments.filter((_, index) => done[index]), at };
    },
  ),
});

async function restart(cluster: KubernetesApis, path: string, at: string): Promise<boolean> {
  const deployment = await readDeployment(cluster, path);
  if (deployment === undefined) return false;
  if (deployment.spec?.template.metadata?.annotations?.[RESTARTED_AT] !== at) {
    if (readyPodsIfRestartable(deployment) === undefined) return false;
    if (!(await setRestartTime(cluster, path, at))) return false;
  }
  if (!(await isRefusedByQuota(cluster, path))) return true;
  // The restart could never finish. With the template that its pods have, the Deployment is complete again.
  const [pod] = await listPodsOfWorkload(cluster, { kind: 'Deployment', ...splitName(path) }, deployment);
  await setRestartTime(cluster, path, pod?.metadata?.annotations?.[RESTARTED_AT] ?? null);
  return false;
}

/** Returns false if the API server refuses the change. */
async function setRestartTime(cluster: KubernetesApis, path: string, at: string | null): Promise<boolean> {
  const body = { spec: { template: { metadata: { annotations: { [RESTARTED_AT]: at } } } } };
  try {
    await cluster.apps.patchNamespacedDeployment({
      ...splitName(path),
      body,
      fieldManager: 'zonewright-drain',
    });
    return true;
  } catch (error) {
    if (![400, 403, 404, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
    return false;
  }
}

/** How long the controllers get to create the first new pod, or to report why they cannot. */
const FIRST_POD_MS = 10_000;

async function isRefusedByQuota(cluster: KubernetesApis, path: string): Promise<boolean> {
  for (const end = performance.now() + FIRST_POD_MS; performance.now() < end;) {
    const deployment = await readDeployment(cluster, path);
    if (deployment === undefined) return false;
    const { metadata, status } = deployment;
    const refusal = podCreationRefusal(deployment);
    if (status?.observedGeneration === metadata?.generation && (status?.updatedReplicas || refusal))
      return !status?.updatedReplicas && isQuotaRefusal(refusal);
    await Context.current().sleep(100);
  }
  return false;
}
