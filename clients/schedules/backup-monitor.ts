/** Finds the overdue backups and the backup problems of all zones and attached clusters, for `/healthz` and the notifier. */
import type { AwsClients } from '../../connections/aws.ts';
import type { DocumentCache } from '../../connections/backups/catalogue.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { backupWarnings, overdueBackupText } from '../../domain/backups/freshness.ts';
import { DAY } from '../../domain/durations.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { MIN_SCHEDULE_INTERVAL_MS, type StoredSchedule, backupScheduleId } from '../../domain/schedules.ts';
import { assessBackupsWith, type StoreOfContext } from '../../planning/etcd/backups.ts';
import { listMonitoredClusters, type MonitoredCluster } from '../zones/monitored.ts';
import { readScheduleCopy } from './stored-schedules.ts';
import { notCheckedProblem, type BackupProblem } from '../../domain/etcd/problems.ts';

export interface OverdueBackup {
  /** Absent if the zone store has never answered. */
  readonly zone?: string;
  readonly text: string;
}

export type ZoneBackupProblem = BackupProblem & { readonly zone: string };

interface Monitored {
  readonly cluster: MonitoredCluster;
  readonly cache: DocumentCache;
  /** When the backups were last assessed, or else when the cluster was first seen. */
  readonly readAt: number;
  readonly schedule?: StoredSchedule | undefined;
  /** The schedule as it was last seen, even if it has been deleted since. */
  readonly lastSchedule?: StoredSchedule | undefined;
  readonly assessment?: BackupAssessment;
  /** Why the last attempt to assess the backups failed. */
  readonly failure?: string;
}

/**
 * It remembers what it has read, so a backup also becomes overdue while the bucket is down. It reads the schedules from
 * the bucket, so a schedule that Temporal has lost counts too. A paused schedule does not.
 */
export class BackupMonitor {
  readonly #context: StoreOfContext;
  readonly #startedAt = Date.now();
  #monitored: readonly Monitored[] | undefined;
  #failure = 'it has not answered';

  constructor(context: StoreOfContext) {
    this.#context = context;
  }

  /** Never rejects. It lists each zone's backups, but reads each document of a backup only once. */
  async refresh(aws: Pick<AwsClients, 's3'>, now: number = Date.now()): Promise<void> {
    try {
      const clusters = await listMonitoredClusters(aws, this.#context.store.bucket, () => {});
      this.#monitored = await Promise.all(clusters.map((cluster) => this.#read(aws, cluster, now)));
    } catch (error) {
      this.#failure = reasonOf(error);
      this.#monitored = this.#monitored?.map((one) => ({ ...one, failure: this.#failure }));
    }
  }

  async #read(
    aws: Pick<AwsClients, 's3'>,
    { zone, createdAt }: MonitoredCluster,
    now: number,
  ): Promise<Monitored> {
    const cluster = { zone, createdAt };
    const known: Monitored = this.#monitored?.find((one) => one.cluster.zone === zone) ?? {
      cluster,
      cache: new Map(),
      readAt: now,
    };
    const { cache } = known;
    try {
      const [schedule, assessment] = await Promise.all([
        skipUnreadable(readScheduleCopy(aws, this.#context.store.bucket, backupScheduleId(zone)), () => {}),
        assessBackupsWith(aws, this.#context, { ...cluster, cache }),
      ]);
      return {
        cluster,
        cache,
        readAt: now,
        schedule,
        lastSchedule: schedule ?? known.lastSchedule,
        assessment,
      };
    } catch (error) {
      return { ...known, failure: reasonOf(error) };
    }
  }

  overdue(now: number = Date.now()): OverdueBackup[] {
    if (this.#monitored === undefined)
      return now - this.#startedAt > MIN_SCHEDULE_INTERVAL_MS
        ? [{ text: `cannot check the backups in "${this.#context.store.bucket}": ${this.#failure}` }]
        : [];
    return this.#monitored.flatMap(({ cluster, schedule, assessment }) => {
      if (schedule === undefined || schedule.paused) return [];
      const text = overdueBackupText(cluster, schedule, assessment?.own ?? [], now);
      return text === undefined ? [] : [{ zone: cluster.zone, text }];
    });
  }

  /** Backups that have been overdue for a day because their schedule is paused or deleted. That raises no alarm. */
  stopped(now: number = Date.now()): OverdueBackup[] {
    return (this.#monitored ?? []).flatMap(({ cluster, schedule, lastSchedule, assessment }) => {
      if (lastSchedule === undefined || schedule?.paused === false) return [];
      const backups = assessment?.own ?? [];
      const isOverdueAt = (at: number) => overdueBackupText(cluster, lastSchedule, backups, at) !== undefined;
      if (!isOverdueAt(now) || !isOverdueAt(now - DAY)) return [];
      const [warning] = backupWarnings(cluster, schedule, backups, now);
      return [
        { zone: cluster.zone, text: `${cluster.zone} has had no proven backup for over a day: ${warning}` },
      ];
    });
  }

  /** A short outage of the bucket is no problem. */
  problems(now: number = Date.now()): ZoneBackupProblem[] {
    return (this.#monitored ?? []).flatMap(({ cluster: { zone }, assessment, readAt, failure }) => {
      const isStale = failure !== undefined && now - readAt > MIN_SCHEDULE_INTERVAL_MS;
      const problems = [
        ...(assessment?.problems ?? []),
        ...(isStale ? [notCheckedProblem(zone, failure)] : []),
      ];
      return problems.map((problem) => ({ zone, ...problem }));
    });
  }
}
