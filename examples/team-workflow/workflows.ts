/** A team's own workflow: makes a database step down, and then removes its node. */
import { log, proxyActivities, setHandler } from '@temporalio/workflow';
import { answerApproval, approvalRequestSignal, executeOperation } from 'zonewright/workflow';
import type * as activities from './activities.ts';

const { stepDown } = proxyActivities<typeof activities>({
  startToCloseTimeout: '1 minute',
  retry: { maximumAttempts: 5 },
});

export async function removeDatabaseNode(zone: string, node: string): Promise<string> {
  // Without this handler, the removal waits for "zonewright op approve".
  setHandler(approvalRequestSignal, (request) => {
    log.info(request.text, { plan: request.plan });
    return answerApproval(request, 'approve');
  });
  await stepDown(node);
  const { machine, evicted } = await executeOperation('NodeRemove', {
    zone,
    node,
    reason: 'the database has stepped down',
    onFailure: 'roll-back',
  });
  return `removed ${machine}; pods evicted: ${evicted}`;
}
