/** Keeps Temporal's backup schedules of attached clusters in step with the zone store, which outlives this machine. */
import { setTimeout as sleep } from 'node:timers/promises';
import { attachmentNames } from '../../connections/attachments.ts';
import { withServerAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { backupScheduleId } from '../../domain/schedules.ts';
import { findSchedule, upsertSchedule } from '../../connections/state/schedules.ts';
import { listClusterRecords } from '../../planning/etcd/attached-clusters.ts';
import { readScheduleCopy } from './stored-schedules.ts';

const POLL_MS = 2_000;
const RETRY_MS = 30_000;

/** Recreates the missing schedules of the clusters that are attached here, and deletes those of detached clusters. */
function syncSchedules(
  { client, context }: TemporalSession,
  names: readonly string[],
  log: (line: string) => void,
): Promise<void> {
  const { bucket } = context.store;
  return withServerAws(context, async (aws) => {
    for (const { name, state } of await listClusterRecords(aws, bucket, ({ message }) => log(message))) {
      const id = backupScheduleId(name);
      const exists = (await findSchedule(client.schedule, id)) !== undefined;
      if (state === 'detached' && exists) {
        await client.schedule.getHandle(id).delete();
        log(`deleted schedule ${id}, because ${name} is detached`);
      }
      const copy =
        state === 'attached' && !exists && names.includes(name) && (await readScheduleCopy(aws, bucket, id));
      if (!copy) continue;
      await upsertSchedule(client.schedule, copy);
      log(`restored schedule ${id} from the bucket`);
    }
  });
}

/** Syncs at the start, and whenever a cluster is attached on this machine, until `signal` aborts. */
export async function keepAttachedSchedules(
  context: ZonewrightContext,
  log: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const sync = async (names: readonly string[]): Promise<void> => {
    const client = await connectTemporal(context);
    await syncSchedules({ client, context }, names, log).finally(() => client.connection.close());
  };
  let synced: readonly string[] | undefined;
  for (let delayMs = 0; await sleep(delayMs, true, { signal }).catch(() => false);) {
    try {
      const names = attachmentNames(context.name);
      if (synced === undefined || names.some((name) => !synced?.includes(name))) await sync(names);
      [synced, delayMs] = [names, POLL_MS];
    } catch (error) {
      if (!signal.aborted) log(`cannot restore the schedules of attached clusters: ${reasonOf(error)}`);
      delayMs = RETRY_MS;
    }
  }
}
