/** Stands in for zonewright's workflows in the tests. */
import { proxyActivities } from '@temporalio/workflow';
import type { OperationWorkflow } from 'zonewright/workflow';

const { remove } = proxyActivities<{ remove(node: string): Promise<void> }>({
  startToCloseTimeout: '1 minute',
});

export const NodeRemove: OperationWorkflow<'NodeRemove'> = async ({ zone, node }) => {
  await remove(node);
  return { zone, machine: node, instanceId: 'i-0123456789abcdef0', removed: 3, evicted: 1 };
};
