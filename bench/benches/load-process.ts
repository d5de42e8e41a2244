/** `node load-process.ts <folder> <bundle> <kind>`: one of the product's Temporal workers, logging lock requests and mutations. */
import { Context } from '@temporalio/activity';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createFencingTokenReader, createZoneLockCheck } from '../../activities/cloud/fences.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { contextSchema } from '../../domain/context.ts';
import { NotYet } from '../../domain/errors.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import {
  runWorkers,
  workerSettings,
  type AnyActivities,
  type WorkerTaskQueueKind,
} from '../../workers/host.ts';

const [folder = '', codePath = '', kind] = process.argv.slice(2);
const context = {
  name: 'load',
  ...contextSchema.parse(JSON.parse(readFileSync(join(folder, 'context'), 'utf8'))),
};
const { s3 } = createAwsClients({ ...context.aws, requestTimeoutMs: workerSettings.requestTimeoutMs });
const readFence = createFencingTokenReader(s3, context.store.bucket);

const append = (kind: string, ...fields: readonly unknown[]): void =>
  appendFileSync(
    join(folder, 'log'),
    `${[kind, Context.current().info.workflowExecution?.workflowId, ...fields].join(' ')}\n`,
  );

/** Holds the zone until the benchmark creates the file `go`, so that all operations are open at the same time. */
const mutate = asActivity('log a mutation', async (fence: Fence) => {
  for (const until = Date.now() + 30_000; !existsSync(join(folder, 'go')); await sleep(200))
    if (Date.now() > until) throw new NotYet('waiting for all operations to be queued', 100);
  await createZoneLockCheck(readFence, fence)('log a mutation');
  append('mutation', fence.zone, fence.number);
});

function logRequest(request: LockRequest | undefined): void {
  const { workflowType } = Context.current().info;
  if (workflowType === 'LabelNode') append('request', request?.zone, Date.parse(request?.askedAt ?? ''));
}

function withLogs(activities: AnyActivities): AnyActivities {
  const ask = activities['keeper.ask'];
  if (ask === undefined) return { ...activities, 'load.mutate': mutate };
  return { ...activities, 'keeper.ask': (...args) => ask(...args).finally(() => logRequest(args[0])) };
}

await runWorkers({
  context,
  hosts: [kind as WorkerTaskQueueKind],
  wrap: withLogs,
  bundle: { codePath },
  takesOver: true,
});
