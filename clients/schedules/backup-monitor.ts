/** Finds the overdue backups of all zones and attached clusters, for `/healthz` and the notifier. */
import type { AwsClients } from '../../connections/aws.ts';
import { overdueBackupText } from '../../domain/backups/freshness.ts';
import type { RetentionCandidate } from '../../domain/etcd/retention.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { MIN_SCHEDULE_INTERVAL_MS, type StoredSchedule, backupScheduleId } from '../../domain/schedules.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { listBackups } from '../../planning/etcd/backups.ts';
import { listMonitoredClusters, type MonitoredCluster } from '../zones/monitored.ts';
import { readScheduleCopy } from './stored-schedules.ts';

export interface OverdueBackup {
  /** Absent if the zone store has never answered. */
  readonly zone?: string;
  readonly text: string;
}

interface Scheduled {
  readonly cluster: MonitoredCluster;
  readonly schedule: StoredSchedule;
  readonly backups: readonly RetentionCandidate[];
}

const whyOverdue = ({ cluster, schedule, backups }: Scheduled, now: number): string | undefined =>
  overdueBackupText(cluster, schedule, backups, now);

/**
 * It remembers what it has read, so a backup also becomes overdue while the bucket is down. It reads the schedules from
 * the bucket, so a schedule that Temporal has lost counts too. A paused schedule does not.
 */
export class BackupMonitor {
  readonly #bucket: string;
  readonly #startedAt = Date.now();
  #scheduled: readonly Scheduled[] | undefined;
  #failure = 'it has not answered';

  constructor(bucket: string) {
    this.#bucket = bucket;
  }

  /** Never rejects. It lists a zone's backups only if the cached backups are overdue. */
  async refresh(aws: Pick<AwsClients, 's3'>, now: number = Date.now()): Promise<void> {
    const read = async (cluster: MonitoredCluster): Promise<Scheduled[]> => {
      const { zone, createdAt } = cluster;
      const schedule = await skipUnreadable(
        readScheduleCopy(aws, this.#bucket, backupScheduleId(zone)),
        () => {},
      );
      if (schedule === undefined || schedule.paused) return [];
      const { backups = [] } = this.#scheduled?.find((one) => one.cluster.zone === zone) ?? {};
      const known = { cluster: { zone, createdAt }, schedule, backups };
      return [
        whyOverdue(known, now) ? { ...known, backups: await listBackups(aws, this.#bucket, zone) } : known,
      ];
    };
    try {
      const clusters = await listMonitoredClusters(aws, this.#bucket, () => {});
      this.#scheduled = (await Promise.all(clusters.map(read))).flat();
    } catch (error) {
      this.#failure = reasonOf(error);
    }
  }

  overdue(now: number = Date.now()): OverdueBackup[] {
    if (this.#scheduled === undefined)
      return now - this.#startedAt > MIN_SCHEDULE_INTERVAL_MS
        ? [{ text: `cannot check the backups in "${this.#bucket}": ${this.#failure}` }]
        : [];
    return this.#scheduled.flatMap((one) => {
      const text = whyOverdue(one, now);
      return text === undefined ? [] : [{ zone: one.cluster.zone, text }];
    });
  }
}
