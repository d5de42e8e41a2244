/** Size limits for the histories of an operation. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';

const MAX_EVENTS = 2_000;
const MAX_BYTES = 32 * 1024;

export type Runs = Awaited<ReturnType<WorkflowHandle['fetchHistory']>>[];
export type Event = NonNullable<Runs[number]['events']>[number];

/** Histories of all runs of a workflow, the latest first. */
export async function runsOf(server: { readonly client: Client }, workflowId: string): Promise<Runs> {
  const runs: Runs = [];
  for (let runId: string | null | undefined; runId !== '';) {
    const history = await server.client.workflow.getHandle(workflowId, runId ?? undefined).fetchHistory();
    runs.push(history);
    runId = history.events?.[0]?.workflowExecutionStartedEventAttributes?.continuedExecutionRunId ?? '';
  }
  return runs;
}

/** The size in bytes of every payload within a part of a history. */
function payloadsIn(part: unknown): number[] {
  if (part instanceof Uint8Array) return [part.length];
  return typeof part === 'object' && part !== null ? Object.values(part).flatMap(payloadsIn) : [];
}

export function assertSmallHistories(runs: Runs): void {
  for (const { events } of runs) {
    assert.ok((events?.length ?? 0) < MAX_EVENTS, `${events?.length} events`);
    for (const event of events ?? []) {
      const most = Math.max(0, ...payloadsIn(event));
      const about = event.activityTaskScheduledEventAttributes?.activityType?.name ?? '';
      assert.ok(most < MAX_BYTES, `event ${String(event.eventId)} ${about} has ${most} bytes`);
    }
  }
}
