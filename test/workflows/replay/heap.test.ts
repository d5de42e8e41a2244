import { DefaultLogger, Runtime, Worker } from '@temporalio/worker';
import { ReusableVMWorkflow } from '@temporalio/worker/lib/workflow/reusable-vm';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { workflowBundle } from '../../../workers/bundle.ts';
import { HEAP_PER_WORKFLOW_KIB } from '../../../workers/workflow-cache.ts';
import { halfOf, presentHistories } from './histories.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function liveHeapKiB(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed / 1024;
}

test('an open operation takes no more heap than the size of the workflow cache assumes', async (t) => {
  Runtime.install({ logger: new DefaultLogger('ERROR') });
  const product = presentHistories().filter(({ type }) => !type.startsWith('Toy'));
  const open = [...new Map(product.map((one) => [one.type, one])).values()].map(halfOf);
  // Keep each workflow's object after its replay, as the cache would. It refers to the workflow's modules and state.
  const dispose = t.mock.method(ReusableVMWorkflow.prototype, 'dispose');
  // Debug mode runs the workflows in this thread. The first pass compiles the code, and the second is measured.
  const options = { workflowBundle: await workflowBundle(), debugMode: true };
  const samples: { readonly workflows: number; readonly heapKiB: number }[] = [];
  let replayed = 0;
  for await (const { error } of Worker.runReplayHistories(options, [...open, ...open])) {
    assert.ifError(error);
    if (++replayed % open.length === 0)
      samples.push({ workflows: dispose.mock.callCount(), heapKiB: liveHeapKiB() });
  }
  const [first, second] = samples;
  assert.ok(first && second && second.workflows - first.workflows >= 10, JSON.stringify(samples));
  const eachKiB = Math.round((second.heapKiB - first.heapKiB) / (second.workflows - first.workflows));
  t.diagnostic(`${eachKiB} KiB per workflow, over ${open.length} workflow types`);
  assert.ok(eachKiB > 0 && eachKiB <= HEAP_PER_WORKFLOW_KIB, `${eachKiB} KiB per workflow`);
});
