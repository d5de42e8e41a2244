/** Checks that an attached cluster is being backed up. */
import { readAttachment } from '../../connections/attachments.ts';
import { assertEtcdUsable, type EtcdConnection } from '../../connections/backups/etcd-check.ts';
import { readSnapshotKeys } from '../../connections/backups/snapshot-keys.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { isTaskQueuePolled } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import { backupWarnings } from '../../domain/backups/freshness.ts';
import { DAY, formatDuration } from '../../domain/durations.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { backupScheduleId } from '../../domain/schedules.ts';
import { findSchedule } from '../../connections/state/schedules.ts';
import { assessZoneBackups } from '../../planning/etcd/backups.ts';
import type { SkippedCheckReporter } from './skipping.ts';
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../bin/installation.ts';
import { otherClusterRemedy, whyOtherCluster, type ExpectedCluster } from '../../domain/etcd/identity.ts';
import { mayTemporalBeUp } from '../../connections/temporal-probe.ts';
import { withAws } from '../../connections/aws.ts';
import { readScheduleCopy } from '../schedules/stored-schedules.ts';
import { latestBackup } from '../../domain/etcd/latest.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { backupProblemIssues } from './backups.ts';

const EXPIRY_WARNING_DAYS = 30;

/** Checks etcd's members, the client certificate and the snapshot key. Only the cluster's own machine has them. */
export async function findClusterAccessIssues(
  context: ZonewrightContext,
  { name, host, uid }: AttachedCluster,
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
    findEtcdIssues({ name, uid }, etcd).catch(failed('an etcd that accepts the client certificate')),
    snapshotKeyFile === undefined
      ? []
      : readSnapshotKeys(snapshotKeyFile).then(() => [], failed('the key of its snapshots')),
  ]);
  return issues.flat();
}

async function findEtcdIssues(cluster: ExpectedCluster, etcd: EtcdConnection): Promise<InputIssue[]> {
  const path = cluster.name;
  const { expiresAt, unreachable } = await assertEtcdUsable(etcd);
  const issues = unreachable.map((value) => ({ path, value, expected: 'an etcd member that responds' }));
  // Loaded by path, because `clients/` must not import `workers/`.
  const { readKubeSystem } = (await import(pathToFileURL(modulePath('workers/inspect-cluster.ts')).href)) as {
    readKubeSystem: (etcd: EtcdConnection) => Promise<string | undefined>;
  };
  const other = whyOtherCluster(cluster, await readKubeSystem(etcd));
  if (other !== undefined)
    issues.push({ path, value: other, expected: `the attached cluster; ${otherClusterRemedy(path)}` });
  if (expiresAt.getTime() - Date.now() > EXPIRY_WARNING_DAYS * DAY) return issues;
  const expected = `a certificate with more than ${EXPIRY_WARNING_DAYS} days left; renew it, for example with "kubeadm certs renew"`;
  return [...issues, { path, value: `${etcd.certFile} expires at ${expiresAt.toISOString()}`, expected }];
}

/** Checks the cluster's Temporal worker, its schedule, the age of its newest proven backup, and its open problems. */
export async function findClusterBackupIssues(
  context: ZonewrightContext,
  cluster: AttachedCluster,
): Promise<InputIssue[]> {
  const assessment = await assessZoneBackups(context, { zone: cluster.name });
  const findIssues = (await mayTemporalBeUp(context)) ? findIssuesWithServe : findIssuesWithoutServe;
  return [...(await findIssues(context, cluster, assessment.own)), ...backupProblemIssues(assessment)];
}

async function findIssuesWithServe(
  context: ZonewrightContext,
  { name, host, attachedAt }: AttachedCluster,
  backups: readonly Backup[],
): Promise<InputIssue[]> {
  const client = await connectTemporal(context);
  try {
    const [isPolled, schedule] = await Promise.all([
      isTaskQueuePolled(client, zoneQueue(name), 'activities'),
      findSchedule(client.schedule, backupScheduleId(name)),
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

/** A CronJob or cron may take the backups. Their interval is unknown, so only a backup of days ago counts as too old. */
async function findIssuesWithoutServe(
  context: ZonewrightContext,
  { name }: AttachedCluster,
  backups: readonly Backup[],
): Promise<InputIssue[]> {
  const schedule = await withAws(context, (aws) =>
    readScheduleCopy(aws, context.store.bucket, backupScheduleId(name)),
  );
  if (schedule !== undefined)
    return [
      {
        path: name,
        value: `nothing runs schedule ${schedule.id}`,
        expected: '"zonewright serve" running on this machine',
      },
    ];
  const ageMs = Date.now() - Date.parse(latestBackup(backups)?.startedAt ?? '');
  if (ageMs <= 2 * DAY) return [];
  const value = Number.isNaN(ageMs)
    ? 'it has no proven backup'
    : `its newest proven backup is ${formatDuration(ageMs)} old`;
  return [
    {
      path: name,
      value,
      expected: `regular backups, by "zonewright serve" or the CronJob of "zonewright etcd attach ${name} --cron-job"`,
    },
  ];
}
