/** Metrics on each zone's recovery point and restore time, from its backups and their test restores. */
import { Gauge, Registry } from 'prom-client';
import { withServerAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { assessBackupsWith } from '../../planning/etcd/backups.ts';
import { listMonitoredClusters, type MonitoredCluster } from '../zones/monitored.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';

/** How long to cache the metrics. Backups are typically hourly, and a refresh reads every retained backup's record. */
const REFRESH_MS = 5 * 60_000;

export class BackupMetrics {
  readonly registry = new Registry();
  readonly #newest = this.#gauge(
    'zonewright_backup_timestamp_seconds',
    "Unix time at which the zone's newest backup was taken, or at which the zone was created if it has no backup",
  );
  readonly #proven = this.#gauge(
    'zonewright_backup_proven_timestamp_seconds',
    "Unix time at which the zone's newest proven backup was taken, or at which the zone was created if it has none; a restore loses later writes",
  );
  readonly #restore = this.#gauge(
    'zonewright_backup_restore_seconds',
    'Seconds that the last backup verification took to download and restore a backup',
  );
  readonly #problems = this.#gauge(
    'zonewright_backup_problems',
    "Number of problems of the zone's backups that are neither cured nor acknowledged",
  );
  readonly #context: ZonewrightContext;
  #readAt = -Infinity;
  #zones: readonly string[] = [];

  constructor(context: ZonewrightContext) {
    this.#context = context;
  }

  /** The active zones and attached clusters as of the last refresh. */
  get zones(): readonly string[] {
    return this.#zones;
  }

  async update(): Promise<void> {
    const now = Date.now();
    if (now - this.#readAt < REFRESH_MS) return;
    const { bucket } = this.#context.store;
    const found = await withServerAws(this.#context, async (aws) => {
      // An unreadable manifest fails the collector: skipping the zone would silence its backup alerts.
      const zones = await listMonitoredClusters(aws, bucket);
      return Promise.all(
        zones.map(async (zone) => ({ zone, assessment: await assessBackupsWith(aws, this.#context, zone) })),
      );
    });
    this.#readAt = now;
    this.#zones = found.map(({ zone }) => zone.zone);
    this.registry.resetMetrics();
    for (const { zone, assessment } of found) this.#show(zone, assessment);
  }

  #show({ zone, createdAt }: MonitoredCluster, { own, problems }: BackupAssessment): void {
    this.#problems.set({ zone }, problems.length);
    const takenAt = (backup: Backup | undefined) => Date.parse(backup?.startedAt ?? createdAt) / 1_000;
    const proven = own.find(isProven);
    this.#newest.set({ zone }, takenAt(own.find(({ snapshot }) => snapshot !== undefined)));
    this.#proven.set({ zone }, takenAt(proven));
    const [proof] = proven?.proofs ?? [];
    if (proof) this.#restore.set({ zone }, (Date.parse(proof.endedAt) - Date.parse(proof.startedAt)) / 1_000);
  }

  #gauge(name: string, help: string): Gauge<'zone'> {
    return new Gauge({ name, help, labelNames: ['zone'], registers: [this.registry] });
  }
}
