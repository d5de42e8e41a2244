/** Checks that an attached cluster is being backed up. */
import { readAttachment } from '../../connections/attachments.ts';
import { assertEtcdUsable, type EtcdConnection } from '../../connections/backups/etcd-check.ts';
import { readSnapshotKeys } from '../../connections/backups/snapshot-keys.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { isTaskQueuePolled } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import { backupWarnings } from '../../domain/backups/freshness.ts';
import { DAY } from '../../domain/durations.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { backupScheduleId, findSchedule } from '../../domain/schedule-client.ts';
import { listZoneBackups } from '../../planning/etcd/backups.ts';
import type { SkippedCheckReporter } from './skipping.ts';

const EXPIRY_WARNING_DAYS = 30;

/** Checks etcd's members, the client certificate and the snapshot key. Only the cluster's own machine has them. */
export async function findClusterAccessIssues(
  context: ZonewrightContext,
  { name, host }: AttachedCluster,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const attachment = readAttachment(context.name, name);
  if (attachment === undefined) {
    skip(`its credentials are not here; run "zonewright doctor" on ${host}, as the user who attached it`);
    return [];
  }
  const { etcd, snapshotKeyFile } = attachment;
  const failed = (expected: string) => (error: unknown) => [{ path: name, value: reasonOf(error), expected }];
  const issues = await Promise.all([
    findEtcdIssues(name, etcd).catch(failed('an etcd that accepts the client certificate')),
    snapshotKeyFile === undefined
      ? []
      : readSnapshotKeys(snapshotKeyFile).then(() => [], failed('the key of its snapshots')),
  ]);
  return issues.flat();
}

async function findEtcdIssues(path: string, etcd: EtcdConnection): Promise<InputIssue[]> {
  const { expiresAt, unreachable } = await assertEtcdUsable(etcd);
  const issues = unreachable.map((value) => ({ path, value, expected: 'an etcd member that responds' }));
  if (expiresAt.getTime() - Date.now() > EXPIRY_WARNING_DAYS * DAY) return issues;
  const expected = `a certificate with more than ${EXPIRY_WARNING_DAYS} days left; renew it, for example with "kubeadm certs renew"`;
  return [...issues, { path, value: `${etcd.certFile} expires at ${expiresAt.toISOString()}`, expected }];
}

/** Checks the cluster's Temporal worker, its schedule and the age of its newest proven backup. */
export async function findClusterBackupIssues(
  context: ZonewrightContext,
  { name, host, attachedAt }: AttachedCluster,
): Promise<InputIssue[]> {
  const client = await connectTemporal(context);
  try {
    const [isPolled, schedule, backups] = await Promise.all([
      isTaskQueuePolled(client, zoneQueue(name), 'activities'),
      findSchedule(client.schedule, backupScheduleId(name)),
      listZoneBackups(context, name),
    ]);
    const issues = backupWarnings({ zone: name, createdAt: attachedAt }, schedule, backups, Date.now()).map(
      (value) => ({ path: name, value, expected: 'scheduled, proven backups' }),
    );
    const expected = `"zonewright serve" or "zonewright worker --cluster ${name}" on ${host}`;
    return isPolled
      ? issues
      : [{ path: name, value: 'its Temporal worker is not running', expected }, ...issues];
  } finally {
    await client.connection.close();
  }
}
