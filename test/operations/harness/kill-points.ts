import type { Client } from '@temporalio/client';

/** The delay between an event and a kill. Events that are closer together than this count as one kill point. */
const KILL_MS = 100;

/** Returns the ids of the events that are followed by a pause, which are the possible kill points. */
export async function possibleKillPoints(temporal: Client, workflowId: string): Promise<readonly number[]> {
  const { events } = await temporal.workflow.getHandle(workflowId).fetchHistory();
  const times = (events ?? []).map(
    ({ eventTime }) => Number(eventTime?.seconds ?? 0) * 1_000 + (eventTime?.nanos ?? 0) / 1_000_000,
  );
  return times.flatMap((time, n) => ((times[n + 1] ?? Infinity) - time > KILL_MS ? [n + 1] : []));
}
