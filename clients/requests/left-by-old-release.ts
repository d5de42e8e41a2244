/** What 0.1.0 left in Temporal for a zone. Its workers had no version, so its workflows have no versioning behavior. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { AwsClients } from '../../connections/aws.ts';
import { readText } from '../../connections/zone-store.ts';
import { keeperId } from '../../domain/keeper/leases.ts';
import { scheduleKey } from '../../domain/schedules.ts';
import { listOperations } from '../operations/operations.ts';
import { listSchedules, showSchedule } from '../operations/read-schedules.ts';

/** An operation whose history today's workers cannot replay. */
export interface OldOperation {
  readonly id: string;
  readonly type: string;
  /** What to do after terminating it. */
  readonly remedy: string;
}

const MOST_OPERATIONS = 200;

export async function oldOperations(client: Client, zone: string): Promise<OldOperation[]> {
  const found: OldOperation[] = [];
  // Only an operation that has had a workflow task is listed under its zone.
  for (const { id, type } of await listOperations(client, { zone, limit: MOST_OPERATIONS }))
    if (await runsUnversioned(client, id)) found.push({ id, type, remedy: remedyFor(type, zone) });
  return found;
}

export const hasOldKeeper = (client: Client, zone: string): Promise<boolean> =>
  runsUnversioned(client, keeperId(zone));

async function runsUnversioned(client: Client, workflowId: string): Promise<boolean> {
  try {
    const { status, raw } = await client.workflow.getHandle(workflowId).describe();
    return status.name === 'RUNNING' && !raw.workflowExecutionInfo?.versioningInfo?.behavior;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
}

function remedyFor(type: string, zone: string): string {
  if (type === 'NodeJoin' || type === 'NodeRemove')
    return `remove the half-finished node, which "zonewright node list ${zone}" shows`;
  if (type === 'ApplyServices' || type === 'RollingServiceUpdate')
    return 'roll or apply again; that replaces the instances of both versions';
  if (type === 'EtcdRestore')
    return `check the directors with "zonewright node list ${zone}", remove the extra one, and restore again`;
  return 'start it again if you still need it';
}

/** Ids of the zone's schedules that carry a `retention`, or that the zone store has no copy of. */
export async function oldSchedules(
  client: Client,
  aws: Pick<AwsClients, 's3'>,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
): Promise<string[]> {
  const found: string[] = [];
  for (const { id } of (await listSchedules(client)).filter((schedule) => schedule.zone === zone)) {
    const { input } = await showSchedule(client, id);
    const hasRetention = input instanceof Object && 'retention' in input;
    if (hasRetention || (await readText(aws, bucket, scheduleKey(id))) === undefined) found.push(id);
  }
  return found;
}
