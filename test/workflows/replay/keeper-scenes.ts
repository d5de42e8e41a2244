/** Records two lock managers: one that continues as new with a queue, and one whose lock holder is terminated. */
import { WorkflowContinuedAsNewError } from '@temporalio/client';
import assert from 'node:assert/strict';
import { lockManagerWorkflowId } from '../../../domain/lock/leases.ts';
import { LockHarness } from '../lock-harness.ts';
import { recordHistory } from './histories.ts';

export async function recordKeepers(): Promise<void> {
  const stage = await LockHarness.open();
  try {
    const keeper = await stage.startKeeper('long', 20);
    const operations = [await stage.begin('long', 'first'), await stage.begin('long', 'second')];
    await assert.rejects(keeper.result(), WorkflowContinuedAsNewError);
    const first = stage.client.workflow.getHandle(lockManagerWorkflowId('long'), keeper.firstExecutionRunId);
    console.log(await recordHistory('ZoneKeeper-continued-with-a-line', first));
    for (const operation of operations) stage.release(operation);
    await Promise.all(operations.map((operation) => operation.result()));

    const lost = await stage.begin('lost', 'first');
    await stage.waitUntilHolding(lost);
    const next = await stage.begin('lost', 'next');
    stage.release(next);
    await lost.terminate('recorded');
    await next.result();
    await stage.waitUntilUnlocked('lost');
    const handle = stage.client.workflow.getHandle(lockManagerWorkflowId('lost'));
    console.log(await recordHistory('ZoneKeeper-lost-its-holder', handle));
  } finally {
    await stage.close();
  }
}
