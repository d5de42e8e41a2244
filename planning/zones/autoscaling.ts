import type { Client } from '@temporalio/client';
import {
  POOL_WATCH_MEMO,
  POOL_WATCH_WORKFLOW_TYPE,
  type AutoscalingStatus,
} from '../../domain/autoscaling/watch.ts';

/** Reads the status of each running pool watch from its memo. */
export async function listAutoscalingStatuses(client: Client): Promise<AutoscalingStatus[]> {
  const query = `WorkflowType = '${POOL_WATCH_WORKFLOW_TYPE}' AND ExecutionStatus = 'Running'`;
  // For a moment, the list can show both a run and the run that continues it.
  const byId = new Map<string, AutoscalingStatus>();
  for await (const { workflowId, memo } of client.workflow.list({ query }))
    if (memo?.[POOL_WATCH_MEMO]) byId.set(workflowId, memo[POOL_WATCH_MEMO] as AutoscalingStatus);
  return [...byId.values()];
}
