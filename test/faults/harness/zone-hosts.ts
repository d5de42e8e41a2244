import type { Client } from '@temporalio/client';
import { zoneQueue } from '../../../domain/queues.ts';

const ZONES = zoneQueue('');

/** Returns the distinct identities of the workers that ran these operations' activities on zone task queues. */
export async function zoneWorkerIdentities(
  temporal: Client,
  workflowIds: readonly string[],
): Promise<string[]> {
  const histories = await Promise.all(
    workflowIds.map((id) => temporal.workflow.getHandle(id).fetchHistory()),
  );
  const hosts = histories.flatMap(({ events }) => {
    const all = events ?? [];
    const ofZones = all.filter(({ activityTaskScheduledEventAttributes: scheduled }) =>
      scheduled?.taskQueue?.name?.startsWith(ZONES),
    );
    const ids = new Set(ofZones.map(({ eventId }) => String(eventId)));
    return all.flatMap(({ activityTaskStartedEventAttributes: started }) =>
      started && ids.has(String(started.scheduledEventId)) ? [started.identity ?? ''] : [],
    );
  });
  return [...new Set(hosts)];
}
