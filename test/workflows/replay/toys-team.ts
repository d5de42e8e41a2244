/** A team's workflow. Its recorded histories show that a later `zonewright/workflow` sends the same commands. */
import { setHandler } from '@temporalio/workflow';
import {
  answerApproval,
  approvalRequestSignal,
  executeOperation,
} from '../../../clients/library/workflow.ts';

export async function ToyTeam(zone: string): Promise<void> {
  setHandler(approvalRequestSignal, (request) => answerApproval(request, 'approve'));
  await executeOperation('RestoreObjects', { zone, backup: 'latest', namespace: 'default' });
}
