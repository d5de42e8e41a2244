/** Toy operations with a child and with two runs, for the tests of the approval policy. They change nothing. */
import { executeChild, workflowInfo } from '@temporalio/workflow';
import { zoneOperationInput, zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { obtainPlanApproval } from '../../workflows/runtime/approval.ts';
import { runChildOperation } from '../../workflows/runtime/child-operations.ts';
import { continueAsNewIfHistoryIsLong } from '../../workflows/runtime/continue-as-new.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { toyDefinitionOf } from './toys-row.ts';

const row = {
  ...toyDefinitionOf(zoneOperationInput),
  approval: true,
  startedBy: ['person', 'watch'] as const,
};

/** Gets its plan approved, continues as new, asks a question, and runs a child. */
export const UpgradeZone = (raw: unknown): Promise<void> =>
  runOperation(row, raw, async (operation, { zone, bucket, earlier }) => {
    await obtainPlanApproval(operation, 'upgrade', 'upgrade the toy');
    if (earlier === undefined) await continueAsNewIfHistoryIsLong(operation, null, 1);
    const choices = ['continue', 'roll-back'];
    await operation.ask({ id: 'soaked', text: 'Destroy the old toy?', choices, default: 'roll-back' });
    const id = `${workflowInfo().workflowId}-child`;
    await runChildOperation(operation, {
      type: 'DestroyZone',
      id,
      what: 'destroy it',
      input: { zone, bucket },
    });
  });

export const DestroyZone = (raw: unknown): Promise<void> =>
  runOperation(row, raw, (operation) => obtainPlanApproval(operation, 'destroy', 'destroy the toy'));

export const NodeReplace = (raw: unknown): Promise<void> =>
  runOperation(row, raw, (operation) => obtainPlanApproval(operation, 'replace', 'replace the toy'));

/** Starts one replacement at once, in the way that the real watch does. */
export const ZoneWatch = (input: { readonly zone: string }): Promise<void> =>
  executeChild('NodeReplace', {
    workflowId: `replace-${input.zone}`,
    args: [{ ...input, actor: zoneWatchInitiatorName(input.zone) }],
  });
