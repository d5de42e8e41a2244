/** `node worker-process.ts <bundle> <log>`: the product's worker with an activity that shows who is at work. */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { fenceReader, createLeaseCheck } from '../../../activities/cloud/fences.ts';
import { asActivity } from '../../../activities/runtime/failures.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import type { Fence } from '../../../domain/lock/fence.ts';
import { HOSTS, runWorkers, workerSettings, type AnyActivities } from '../../../workers/host.ts';

const [codePath = '', log = ''] = process.argv.slice(2);
const context = loadContext();
const { s3 } = createAwsClients({ ...context.aws, requestTimeoutMs: workerSettings.requestTimeoutMs });
const readFence = fenceReader(s3, context.store.bucket);

interface Acts {
  readonly lease: Fence;
  readonly acts: number;
  readonly everyMs: number;
}

/** After the process stood still its connections are closed: that must not be what ends it. */
async function untilAnswered(look: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await look();
    } catch (error) {
      if (error instanceof ZonewrightError) throw error;
    }
  }
}

/**
 * Like effects: acts by leave only, whether anybody still waits for it or not. The file tells in which order
 * that was, whoever did it.
 */
const act = asActivity('act', async ({ lease: fence, acts, everyMs }: Acts) => {
  const mustHold = createLeaseCheck(readFence, fence);
  for (let n = 0; n < acts; n++) {
    await untilAnswered(() => mustHold('what the toy does'));
    const { number, operation } = fence;
    appendFileSync(log, `${JSON.stringify({ number, operation, pid: process.pid })}\n`);
    await sleep(everyMs);
  }
});

await runWorkers({
  context,
  hosts: HOSTS,
  wrap: (activities): AnyActivities => ({ ...activities, 'toy.act': act }),
  bundle: { codePath },
  takesOver: true,
  options: {
    maxHeartbeatThrottleInterval: '1 second',
    stickyQueueScheduleToStartTimeout: '2 seconds',
  },
});
