import { Context } from '@temporalio/activity';
import { RESTARTED_AT } from '../../domain/applications/deployment.ts';
import type { Restarts } from '../../domain/zone/kubernetes/drain.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import { readDeployment, readyPodsIfRestartable, splitName } from '../cloud/kubernetes/sole-pods.ts';

export const restartMutations = (access: KubernetesAccess) => ({
  /** Leaves out the Deployments that have changed since the node was described, or whose change a policy refuses. */
  'deployments.restart': asActivity(
    'restart the Deployments',
    async ({ deployments, at }: Restarts): Promise<Restarts> => {
      const cluster = connectKubernetes(access, Context.current().cancellationSignal);
      const done = await Promise.all(deployments.map((name) => restart(cluster, name, at)));
      return { deployments: deployments.filter((_, index) => done[index]), at };
    },
  ),
});

async function restart(cluster: KubernetesApis, path: string, at: string): Promise<boolean> {
  const deployment = await readDeployment(cluster, path);
  if (deployment?.spec?.template.metadata?.annotations?.[RESTARTED_AT] === at) return true;
  if (deployment === undefined || readyPodsIfRestartable(deployment) === undefined) return false;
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
