/** A team's workflow that uses every export of `zonewright/workflow`. */
import { executeChild, setHandler } from '@temporalio/workflow';
import {
  abortSignal,
  answerApproval,
  approvalRequestSignal,
  decideSignal,
  executeOperation,
  pauseSignal,
  resumeSignal,
  startOperation,
  TASK_QUEUE,
  type ApprovalRequest,
  type ChildOptions,
  type Control,
  type Decision,
  type OperationInput,
  type OperationResults,
  type OperationType,
  type OperationWorkflow,
  type ServicesFile,
  type ZoneFile,
} from 'zonewright/workflow';

const EXPECTED: readonly OperationType[] = ['NodeRemove', 'NodeJoin'];

export const services: ServicesFile = { web: { num_instances: 2 } };
export const workers: ZoneFile['workers'] = [{ instanceType: 't3.medium', count: 2 }];

function answer(request: ApprovalRequest): Promise<void> {
  const { workflowId, type, question, text, plan = '' } = request;
  console.log(workflowId.length, question.length, text.length, plan.length);
  return answerApproval(request, EXPECTED.some((one) => one === type) ? 'approve' : 'reject');
}

export async function removeNode(zone: string, node: string): Promise<OperationResults['NodeRemove']> {
  setHandler(approvalRequestSignal, answer);
  const input: OperationInput<'NodeRemove'> = { zone, node, onFailure: 'roll-back', actor: 'alice' };
  const options: ChildOptions = { workflowId: 'remove', staticSummary: node, staticDetails: zone };
  return executeOperation('NodeRemove', input, options);
}

export async function controlJoin(zone: string): Promise<OperationResults['NodeJoin']> {
  const child = await startOperation('NodeJoin', { zone });
  const control: Control = { actor: 'alice', reason: 'a freeze' };
  const decision: Decision = { ...control, choice: 'retry', question: 'failure-1' };
  await child.signal(pauseSignal, control);
  await child.signal(resumeSignal, {});
  await child.signal(decideSignal, decision);
  await child.signal(abortSignal, control);
  return child.result();
}

export const backUp = (zone: string): Promise<OperationResults['EtcdBackupRestore']> =>
  executeChild<OperationWorkflow<'EtcdBackupRestore'>>('EtcdBackupRestore', {
    taskQueue: TASK_QUEUE,
    args: [{ zone }],
    parentClosePolicy: 'REQUEST_CANCEL',
  });
