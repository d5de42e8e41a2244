/** Makes a worker take a second to evict a workflow from its cache, so that a test can send queries meanwhile. */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

export const interceptors: WorkflowInterceptorsFactory = () => ({
  internals: [
    {
      dispose(input, next) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
        next(input);
      },
    },
  ],
});
