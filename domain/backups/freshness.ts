/** Decides whether a zone's backups are recent enough. */
import { countCronRuns, parseCron } from '../cron.ts';
import { formatDuration } from '../durations.ts';
import { cadenceText, type Cadence, type StoredSchedule } from '../schedules.ts';
import type { ZoneManifest } from '../zone/state/zone-manifest.ts';
import { CLOCK_TOLERANCE_MS } from '../etcd/backup-times.ts';
import type { RetentionCandidate } from '../etcd/retention.ts';
import { isAttachedClusterName } from '../attached-cluster.ts';

/** Returns a warning if backups are not scheduled, are paused, or are overdue. @param now milliseconds since the epoch */
export function backupWarnings(
  cluster: Pick<ZoneManifest, 'zone' | 'createdAt'>,
  schedule: (Cadence & Pick<StoredSchedule, 'id' | 'paused'>) | undefined,
  backups: readonly RetentionCandidate[],
  now: number,
): string[] {
  const { zone } = cluster;
  const inFile = isAttachedClusterName(zone) ? '' : 'add "backups" to its zone file, or ';
  if (schedule === undefined)
    return [`${zone} has no backup schedule; ${inFile}run "zonewright etcd backup ${zone} --every 1h"`];
  const { id, paused } = schedule;
  const overdue = overdueBackupText(cluster, schedule, backups, now);
  return [
    ...(paused ? [`schedule ${id} is paused; run "zonewright schedule resume ${id}"`] : []),
    ...(overdue === undefined ? [] : [overdue]),
  ];
}

/** Returns a warning if two scheduled backups in a row have not been proven. */
export function overdueBackupText(
  { zone, createdAt }: Pick<ZoneManifest, 'zone' | 'createdAt'>,
  schedule: Cadence & Pick<StoredSchedule, 'id'>,
  backups: readonly RetentionCandidate[],
  now: number,
): string | undefined {
  const created = Date.parse(createdAt);
  // Older backups belong to an earlier zone with the same name.
  const proven = backups
    .filter(({ state }) => state === 'proven')
    .map(({ startedAt }) => Date.parse(startedAt))
    .filter((at) => at >= created && at <= now + CLOCK_TOLERANCE_MS);
  const since = Math.max(created, ...proven);
  if (!isOverdue(schedule, since, now)) return undefined;
  const age = formatDuration(now - since);
  const overdue =
    proven.length === 0
      ? `${zone} was ${isAttachedClusterName(zone) ? 'attached' : 'created'} ${age} ago and has no proven backup`
      : `the newest proven backup of ${zone} is ${age} old`;
  return `${overdue}, although one is due ${cadenceText(schedule)}; see "zonewright schedule show ${schedule.id}"`;
}

/** True after two intervals. The gaps of a cron schedule vary, so there it is true once two runs were due. */
const isOverdue = ({ everyMs, cron, timeZone = 'UTC' }: Cadence, since: number, now: number): boolean =>
  cron === undefined ? now - since > 2 * everyMs : countCronRuns(parseCron(cron), timeZone, since, now) >= 2;
