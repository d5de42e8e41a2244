import { Context } from '@temporalio/activity';
import {
  summarizeClusterResources,
  type ClusterResources,
} from '../../domain/zone/kubernetes/cluster-resources.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  boundPvcName,
  isLocalVolume,
  listVolumesWithRecreatableData,
} from '../cloud/kubernetes/persistent-volumes.ts';
import { asActivity } from '../runtime/failures.ts';
import type { NoInput } from '../iam/account-queries.ts';

export const clusterResourceQueries = (access: KubernetesAccess) => ({
  /** Returns the persistent volumes and the number of load balancers that the zone's workloads use. */
  'cluster.made': asActivity(
    "list the cluster's load balancers and volumes",
    async (_input: NoInput): Promise<ClusterResources> => {
      const { core } = connectKubernetes(access, Context.current().cancellationSignal);
      const [volumes, recreatable, services] = await Promise.all([
        core.listPersistentVolume(),
        listVolumesWithRecreatableData(core),
        core.listServiceForAllNamespaces(),
      ]);
      const names = new Set(recreatable.map(({ metadata }) => metadata?.name));
      const found = volumes.items.map((volume) => {
        const name = volume.metadata?.name ?? '';
        const claim = boundPvcName(volume);
        return {
          volume: name,
          ...(claim === undefined ? {} : { claim }),
          recreatable: names.has(name),
          isLocal: isLocalVolume(volume),
        };
      });
      return summarizeClusterResources(
        found,
        services.items.filter(({ spec }) => spec?.type === 'LoadBalancer').length,
      );
    },
  ),
});
