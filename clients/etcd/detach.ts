/** Detaches a cluster. Its backups, retention rules and pins stay in the store. */
import type { Client } from '@temporalio/client';
import { removeAttachment } from '../../connections/attachments.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { readObjectText, writeObjectText } from '../../connections/zone-store.ts';
import { ATTACHED_CLUSTER_OPERATIONS, attachedClusterKey } from '../../domain/attached-cluster.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { findZoneSchedules } from '../../connections/state/schedules.ts';
import { scheduleKey, backupScheduleId } from '../../domain/schedules.ts';
import { readClusterRecord } from '../../planning/etcd/attached-clusters.ts';
import { deleteScheduleCopy } from '../schedules/stored-schedules.ts';
import { mayTemporalBeUp } from '../../connections/temporal-probe.ts';

/** Returns the ids of the deleted schedules. Running it again finishes an interrupted run, or cleans up another machine. */
export async function detachCluster(
  context: ZonewrightContext,
  name: string,
  confirm: () => Promise<void>,
): Promise<string[]> {
  const { bucket } = context.store;
  const record = await withAws(context, (aws) => readClusterRecord(aws, bucket, name));
  if (record === undefined)
    throw new ClientError(
      'usage',
      `Cannot detach "${name}": context "${context.name}" has no attached cluster with this name`,
    );
  await confirm();
  const schedules = await deleteSchedules(context, name);
  await withAws(context, (aws) =>
    writeObjectText(aws, bucket, attachedClusterKey(name), JSON.stringify({ ...record, state: 'detached' })),
  );
  removeAttachment(context.name, name);
  return schedules;
}

/**
 * Temporal has to be reachable only if the store shows a schedule. A stopped `serve` deletes its Temporal schedule at its
 * next start.
 */
async function deleteSchedules(context: ZonewrightContext, name: string): Promise<string[]> {
  const copy = await withAws(context, (aws) =>
    readObjectText(aws, context.store.bucket, scheduleKey(backupScheduleId(name))),
  );
  if (!(await mayTemporalBeUp(context))) {
    await deleteScheduleCopy(context, backupScheduleId(name));
    return copy === undefined ? [] : [backupScheduleId(name)];
  }
  const client = await connectTemporal(context).catch((error: Error) =>
    copy === undefined ? undefined : Promise.reject(error),
  );
  if (client === undefined) return [];
  try {
    await assertNothingRuns(client, name);
    const ids = (await findZoneSchedules(client.schedule, name)).map(({ id }) => id);
    for (const id of ids) await client.schedule.getHandle(id).delete();
    for (const id of new Set([backupScheduleId(name), ...ids])) await deleteScheduleCopy(context, id);
    return ids;
  } finally {
    await client.connection.close();
  }
}

async function assertNothingRuns(client: Client, name: string): Promise<void> {
  const types = ATTACHED_CLUSTER_OPERATIONS.map((type) => `'${type}'`).join(', ');
  const query = `${SEARCH_ATTRIBUTES.zone} = '${name}' AND ExecutionStatus = 'Running' AND WorkflowType IN (${types})`;
  for await (const { workflowId } of client.workflow.list({ query }))
    // The list is eventually consistent.
    if ((await client.workflow.getHandle(workflowId).describe()).status.name === 'RUNNING')
      throw new ClientError('refused', `Cannot detach "${name}": operation "${workflowId}" is running`, {
        expectation: `no running operation; wait for it, or run "zonewright op abort ${workflowId}"`,
      });
}
