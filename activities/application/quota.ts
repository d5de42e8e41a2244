import { sha256Hex } from '../../domain/hash.ts';
import type { DeploymentName } from '../../domain/applications/release.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import type { ApplicationCluster } from './cluster.ts';
import { replicaSetRef, templateHashOf, type ReplicaSet } from './deployments.ts';

const RETRIED_LABEL = 'zonewright.dev/retried-for-quota';

/** The API server's message, if a ResourceQuota keeps the ReplicaSet from creating pods. */
export const quotaRefusalOf = ({ status }: ReplicaSet): string | undefined =>
  status?.conditions?.find(({ message }) => message?.includes('exceeded quota'))?.message;

/**
 * The ReplicaSet controller doubles its delay after each refused pod, up to 17 minutes, and does not watch quotas. Any write
 * to a ReplicaSet makes it try at once, so this writes once for each change of the quotas.
 */
export async function retryRefusedPods(
  cluster: ApplicationCluster,
  deployment: DeploymentName,
): Promise<void> {
  const { name, namespace } = deployment;
  const quotas = await cluster.list({ apiVersion: 'v1', kind: 'ResourceQuota', namespace });
  if (quotas.length === 0) return;
  const state = sha256Hex(quotas.map(({ metadata }) => metadata.resourceVersion).join()).slice(0, 10);
  for (const set of await cluster.list<ReplicaSet>(replicaSetRef(deployment, ''))) {
    const hash = templateHashOf(set);
    const { metadata } = set;
    if (
      metadata.name === `${name}-${hash}` &&
      quotaRefusalOf(set) &&
      metadata.labels?.[RETRIED_LABEL] !== state
    )
      await undefinedIf404(
        cluster.api.patch(replicaSetRef(deployment, hash), {
          metadata: { labels: { [RETRIED_LABEL]: state } },
        }),
      );
  }
}
