/** Finds the workflows and schedules that 0.1.0 left in Temporal. Its workflows have no versioning behavior. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { AwsClients } from '../../connections/aws.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { lockManagerWorkflowId } from '../../domain/lock/leases.ts';
import { scheduleKey } from '../../domain/schedules.ts';
import { listOperations } from '../runs/operations.ts';
import { listSchedules, getScheduleDetails } from '../runs/read-schedules.ts';
import { formatTable } from '../text/table.ts';

export function operationLines(operations: readonly UnversionedOperation[]): string[] {
  if (operations.length === 0) return [];
  return [
    'zonewright 0.1.0 left these operations open. They cannot continue, and the migration revokes their zone lock.',
    'End each with "temporal workflow terminate --workflow-id ID" or in the Temporal UI.',
    formatTable(
      ['operation', 'type', 'then'],
      operations.map(({ id, type, remedy }) => [id, type, remedy]),
    ),
  ];
}

/** An operation whose history the current Temporal workers cannot replay. */
export interface UnversionedOperation {
  readonly id: string;
  readonly type: string;
  /** What the user should do after terminating the operation. */
  readonly remedy: string;
}

const MAX_OPERATIONS = 200;

export async function listUnversionedOperations(
  client: Client,
  zone: string,
): Promise<UnversionedOperation[]> {
  const found: UnversionedOperation[] = [];
  // Only an operation that has had a workflow task is listed under its zone.
  for (const { id, type } of await listOperations(client, { zone, limit: MAX_OPERATIONS }))
    if (await runsUnversioned(client, id)) found.push({ id, type, remedy: remedyFor(type, zone) });
  return found;
}

export const hasOldKeeper = (client: Client, zone: string): Promise<boolean> =>
  runsUnversioned(client, lockManagerWorkflowId(zone));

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
    return 'run "service roll" or "service apply" again; that replaces the instances of both versions';
  if (type === 'EtcdRestore')
    return `check the directors with "zonewright node list ${zone}", remove the extra one, and restore again`;
  return 'start it again if you still need it';
}

/** Lists the ids of the zone's schedules in the old format: with a `retention` input, or no copy in the zone store. */
export async function oldSchedules(
  client: Client,
  aws: Pick<AwsClients, 's3'>,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
): Promise<string[]> {
  const found: string[] = [];
  for (const { id } of (await listSchedules(client)).filter((schedule) => schedule.zone === zone)) {
    const { input } = await getScheduleDetails(client, id);
    const hasRetention = input instanceof Object && 'retention' in input;
    if (hasRetention || (await readObjectText(aws, bucket, scheduleKey(id))) === undefined) found.push(id);
  }
  return found;
}
