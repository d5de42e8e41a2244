import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { ClusterMade } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { scheduleLook } from './activities.ts';
import { LOOK } from './retries.ts';

const BRIEFLY = { scheduleToStartTimeout: '20 seconds', scheduleToCloseTimeout: '1 minute' } as const;

/** What the cluster of a zone has made in the account; nothing where nobody in the zone answers. */
export async function clusterMadeBy(zone: string): Promise<ClusterMade | undefined> {
  const options = { ...LOOK, ...BRIEFLY, summary: `looking what ${zone} has in the account` };
  try {
    return await scheduleLook('cluster.made', {}, options, zone);
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return undefined;
  }
}
