import { scheduleActivity } from '@temporalio/workflow';
import { resources, type Kind } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { Operation } from './operation.ts';
import { withTaskQueue, taskQueueForKind } from './queues.ts';
import { pollingOptions } from './retries.ts';

/** How long to wait for a new resource to become ready. AMIs and NAT gateways can take up to an hour. */
const READY_GIVE_UP_MS = 2 * 3_600_000;

/** Waits until a created or updated resource is usable. Returns at once for kinds that have no readiness check. */
export async function waitUntilResourceReady(
  operation: Operation,
  kind: Kind,
  input: { readonly owner: Owner; readonly plan: unknown },
  known: { readonly id: string },
): Promise<void> {
  const { noun, readySeconds } = resources[kind];
  if (readySeconds === undefined) return;
  const what = `${noun} ${known.id} to be ready`;
  await operation.status.whileWaiting(describeWaitWithDeadline(what, READY_GIVE_UP_MS), () =>
    scheduleActivity(
      `${kind}.ready`,
      [{ ...input, known }],
      withTaskQueue(taskQueueForKind(kind, operation.input.zone), {
        ...pollingOptions(READY_GIVE_UP_MS),
        summary: `waiting for ${what}`,
      }),
    ),
  );
}

export const describeWaitWithDeadline = (what: string, giveUpMs: number) => ({
  what,
  until: new Date(Date.now() + giveUpMs).toISOString(),
  then: 'you are asked what to do, or the default applies',
});
