/** `node worker-process.ts <bundle> <log>`: the product's Temporal worker, plus an activity that logs its mutations. */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { createFencingTokenReader, createZoneLockCheck } from '../../../activities/cloud/fences.ts';
import { asActivity } from '../../../activities/runtime/failures.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import type { Fence } from '../../../domain/lock/fence.ts';
import {
  WORKER_TASK_QUEUE_KINDS,
  runWorkers,
  workerSettings,
  type AnyActivities,
} from '../../../workers/host.ts';

const [codePath = '', log = ''] = process.argv.slice(2);
const context = loadContext();
const { s3 } = createAwsClients({ ...context.aws, requestTimeoutMs: workerSettings.requestTimeoutMs });
const readFence = createFencingTokenReader(s3, context.store.bucket);

interface MutationInput {
  readonly lease: Fence;
  readonly acts: number;
  readonly everyMs: number;
}

/** Retries network errors. The process finds its connections closed after a freeze, which must not end the activity. */
async function retryNetworkErrors(check: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (error instanceof ZonewrightError) throw error;
    }
  }
}

/**
 * Like a resource handler, checks the fence before each mutation and keeps going even if its workflow has ended. The log
 * file records the order of the mutations across all workers.
 */
const toyMutation = asActivity('act', async ({ lease: fence, acts, everyMs }: MutationInput) => {
  const mustHold = createZoneLockCheck(readFence, fence);
  for (let n = 0; n < acts; n++) {
    await retryNetworkErrors(() => mustHold('run the toy mutation'));
    const { number, operation } = fence;
    appendFileSync(log, `${JSON.stringify({ number, operation, pid: process.pid })}\n`);
    await sleep(everyMs);
  }
});

await runWorkers({
  context,
  hosts: WORKER_TASK_QUEUE_KINDS,
  wrap: (activities): AnyActivities => ({ ...activities, 'toy.act': toyMutation }),
  bundle: { codePath },
  takesOver: true,
  options: {
    maxHeartbeatThrottleInterval: '1 second',
    stickyQueueScheduleToStartTimeout: '2 seconds',
  },
});
