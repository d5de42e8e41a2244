/** The size of the workflow worker's cache. A workflow that is not cached is replayed from its history when needed. */
import { setFlagsFromString } from 'node:v8';

/** Upper limit on the average heap of a cached operation. `test/workflows/replay/heap.test.ts` measures it. */
export const HEAP_PER_WORKFLOW_KIB = 780;

/**
 * The heap that cached workflows may take. The rest of a worker's 1 GiB is for the process itself, for the histories
 * that the SDK keeps outside the heap, and for garbage.
 */
const CACHE_HEAP_MIB = 160;

/** The SDK's default depends on the machine's memory, and is over 2,000 on most. */
export const MAX_CACHED_WORKFLOWS = Math.floor((CACHE_HEAP_MIB * 1024) / HEAP_PER_WORKFLOW_KIB);

/**
 * Makes V8 collect garbage sooner. On a machine with much memory it otherwise lets a heap grow to four times its live
 * size, and evicted workflows fill that. Call this before the worker starts its workflow thread.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--heap-growing-percent=30');
  setFlagsFromString('--max-semi-space-size=16');
}

/**
 * How long workflow code may run without yielding. The SDK's five seconds also limit the loading of the shared modules,
 * so a worker that is short of CPU would crash at its start. The SDK's types do not list this option.
 */
export const WORKFLOW_CODE_TIMEOUT = { isolateExecutionTimeout: '2 minutes' };
