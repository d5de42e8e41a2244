import { condition } from '@temporalio/workflow';
import { continueAsNewIfHistoryIsLong } from '../../workflows/runtime/continue-as-new.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { toyDefinition } from './toys-row.ts';

/** Takes a step, continues as new, and waits. With the reason `stalls`, its second run never writes its memo. */
export async function ToyRuns(raw) {
  if (raw.earlier && raw.reason === 'stalls') await condition(() => false);
  return runOperation(toyDefinition, raw, async (operation, { earlier }) => {
    await operation.asStep(earlier ? 'second' : 'first', async () => undefined);
    if (earlier === undefined) await continueAsNewIfHistoryIsLong(operation, {}, 1);
    await condition(() => false);
  });
}
