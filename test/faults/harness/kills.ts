/** Kills the workers after chosen events of an operation's history. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import type { Disturb } from './run.ts';
import type { Workers } from './workers.ts';

/** The history event that each operation had reached when the workers were killed. */
export type Killed = readonly { readonly workflowId: string; readonly event: number }[];

/**
 * Kills and restarts the workers whenever an operation's history reaches its next kill point. A kill affects all running
 * operations, so it also counts as the next kill point of the others.
 *
 * @param pointsOf the kill points (event ids) of each operation, in the order of the operations
 * @param mayKill asked at each kill point; the kill is put off until it agrees
 */
export function killAt(
  temporal: Client,
  workers: Workers,
  pointsOf: readonly (readonly number[])[],
  mayKill: () => Promise<boolean> = async () => true,
): { readonly disturb: Disturb; readonly killed: () => Killed } {
  const killed: { workflowId: string; event: number }[] = [];
  const disturb: Disturb = async (handles, over) => {
    const watched = handles.map((handle, n) => ({
      handle,
      event: 0,
      waiting: [...(pointsOf[n] ?? [])],
      open: true,
    }));
    let killing = Promise.resolve();
    const kill = async () => {
      await workers.kill();
      for (const one of watched.filter(({ open }) => open)) {
        killed.push({ workflowId: one.handle.workflowId, event: one.event });
        // This kill counts as the operation's next point.
        one.waiting.shift();
        while (one.event >= (one.waiting[0] ?? Infinity)) one.waiting.shift();
      }
      await workers.revive();
    };
    await Promise.all(
      watched.map(async (one) => {
        for await (const event of historyOf(temporal, one.handle, over)) {
          one.event = event;
          killing = killing.then(async () => {
            if (event >= (one.waiting[0] ?? Infinity) && (await mayKill())) await kill();
          });
          await killing;
        }
        one.open = false;
      }),
    );
  };
  return { disturb, killed: () => killed };
}

/** Long-polls a workflow's history, and yields the last event id of each response. */
async function* historyOf(
  temporal: Client,
  handle: WorkflowHandle,
  ended: AbortSignal,
): AsyncGenerator<number> {
  const request = {
    namespace: temporal.options.namespace,
    execution: { workflowId: handle.workflowId },
    waitNewEvent: true,
  };
  for (let nextPageToken: Uint8Array | undefined; !ended.aborted;) {
    const { history, ...answer } = await temporal.workflowService.getWorkflowExecutionHistory({
      ...request,
      ...(nextPageToken === undefined ? {} : { nextPageToken }),
    });
    const last = history?.events?.at(-1)?.eventId;
    if (last !== undefined && last !== null) yield Number(last);
    nextPageToken = answer.nextPageToken?.length ? answer.nextPageToken : undefined;
    if (nextPageToken === undefined) return;
  }
}
