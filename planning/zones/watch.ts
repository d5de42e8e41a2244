/** Starts, reads and stops a zone's watch: the workflow that automatically replaces failed machines. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { formatDuration } from '../../domain/durations.ts';
import {
  ZONE_WATCH_WORKFLOW_TYPE,
  zoneWatchWorkflowId,
  zoneWatchStoreKey,
  zoneWatchStartOptions,
  serializeZoneWatch,
  type StoredZoneWatchInput,
  type ZoneWatchStatus,
  type AutoReplaceRules,
} from '../../domain/zone/automation/watch.ts';
import { downMachineLines, maintenanceAlerts } from '../../domain/zone/automation/watch-alerts.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { contextOfClient } from '../../connections/client-context.ts';
import { proxyRefusalIn } from '../../connections/proxy-refusal.ts';
import { deleteObject, readObjectText, writeObjectText } from '../../connections/zone-store.ts';

type S3 = Pick<AwsClients, 's3'>;

/** Whether failed machines of a zone are replaced automatically, and by which rules. Unwatched zones have no rules. */
export type AutoReplaceState = { readonly zone: string; readonly watched: boolean } & Partial<
  Pick<StoredZoneWatchInput, 'approvedBy' | keyof AutoReplaceRules>
>;

/** Starts the ZoneWatch workflow, which replaces failed machines. It supersedes a running one, so new rules apply. */
export async function startZoneWatch(client: Client, aws: S3, watch: StoredZoneWatchInput): Promise<void> {
  await restoringIfRefused(client, aws, watch, async () => {
    await writeObjectText(aws, watch.bucket, zoneWatchStoreKey(watch.zone), serializeZoneWatch(watch));
    await client.workflow.start(ZONE_WATCH_WORKFLOW_TYPE, zoneWatchStartOptions(watch));
  });
}

/** The stored settings change before the workflow does, so they are put back if the zone proxy refuses the user. */
async function restoringIfRefused(
  client: Client,
  aws: S3,
  { bucket, zone }: Pick<StoredZoneWatchInput, 'bucket' | 'zone'>,
  change: () => Promise<void>,
): Promise<void> {
  if (!contextOfClient(client)?.temporal.awsIdentity) return change();
  const key = zoneWatchStoreKey(zone);
  const before = await readObjectText(aws, bucket, key);
  return change().catch(async (error: unknown) => {
    if (proxyRefusalIn(error) !== undefined)
      await (before === undefined
        ? deleteObject(aws, bucket, key)
        : writeObjectText(aws, bucket, key, before));
    throw error;
  });
}

/** Stops a zone's ZoneWatch workflow. Returns false if none was running. */
export async function stopZoneWatch(
  client: Client,
  aws: S3,
  { bucket, zone }: Pick<StoredZoneWatchInput, 'bucket' | 'zone'>,
  reason: string,
): Promise<boolean> {
  try {
    await restoringIfRefused(client, aws, { bucket, zone }, async () => {
      await deleteObject(aws, bucket, zoneWatchStoreKey(zone));
      await client.workflow.getHandle(zoneWatchWorkflowId(zone)).terminate(reason);
    });
    return true;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
}

/** Reads the status of a zone's ZoneWatch workflow from its memo. Returns `null` if none is running. */
export async function readZoneWatchStatus(client: Client, zone: string): Promise<ZoneWatchStatus | null> {
  try {
    const { status, memo } = await client.workflow.getHandle(zoneWatchWorkflowId(zone)).describe();
    return status.name === 'RUNNING' ? ((memo?.['watch'] as ZoneWatchStatus | undefined) ?? null) : null;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return null;
    throw error;
  }
}

export const autoReplaceRulesText = ({
  afterMs,
  most,
  approvedBy,
}: AutoReplaceRules & Pick<StoredZoneWatchInput, 'approvedBy'>): string =>
  `a machine that is down for ${formatDuration(afterMs)} is replaced, at most ${most} a day, approved by ${approvedBy}`;

/** Formats the status of a ZoneWatch workflow as lines of text: its rules, and the machines that are down. */
export const autoReplaceStatusLines = (watched: ZoneWatchStatus): string[] => [
  autoReplaceRulesText(watched),
  ...downMachineLines(watched),
  ...[watched.because, watched.unhealthy].flatMap((line) => line ?? []),
  ...maintenanceAlerts(watched).map(({ text }) => text),
];

/** Reads the status of each running zone watch from its memo, by zone. */
export async function listZoneWatchStatuses(client: Client): Promise<Map<string, ZoneWatchStatus>> {
  const query = `WorkflowType = '${ZONE_WATCH_WORKFLOW_TYPE}' AND ExecutionStatus = 'Running'`;
  const byZone = new Map<string, ZoneWatchStatus>();
  for await (const { workflowId, memo } of client.workflow.list({ query }))
    if (memo?.['watch'])
      byZone.set(workflowId.slice(zoneWatchWorkflowId('').length), memo['watch'] as ZoneWatchStatus);
  return byZone;
}
