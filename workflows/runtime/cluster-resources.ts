import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';

const SHORT_TIMEOUTS = { scheduleToStartTimeout: '20 seconds', scheduleToCloseTimeout: '1 minute' } as const;

/** The AWS resources that a zone's cluster has created, or `undefined` if the zone does not respond. */
export async function readAwsResourcesCreatedByCluster(zone: string): Promise<ClusterResources | undefined> {
  const options = {
    ...SHORT_ACTIVITY_OPTIONS,
    ...SHORT_TIMEOUTS,
    summary: `listing the AWS resources created by the cluster of ${zone}`,
  };
  try {
    return await scheduleReadOnlyActivity['cluster.made']({}, options, zone);
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return undefined;
  }
}
