import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { backupWarnings } from '../../domain/backups/freshness.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { backupScheduleId } from '../../domain/schedules.ts';
import { findSchedule } from '../../connections/state/schedules.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { assessZoneBackups } from '../../planning/etcd/backups.ts';
import { findMissingAutomation } from '../../connections/state/missing-automation.ts';

/** The warnings of `zone health` about backups and the watch. Never rejects, because the rest of the report is useful without them. */
export async function readBackupWarnings(
  client: Client,
  context: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<string[]> {
  const { missing, warnings } = await findMissingAutomation(() => Promise.resolve(client), manifest);
  try {
    const [schedule, { own, problems }] = await Promise.all([
      findSchedule(client.schedule, backupScheduleId(manifest.zone)),
      assessZoneBackups(context, manifest),
    ]);
    const overdue = missing.includes('backup schedule')
      ? []
      : backupWarnings(manifest, schedule, own, Date.now());
    return [...warnings, ...overdue, ...problems.map(({ text }) => text)];
  } catch (error) {
    return [...warnings, `cannot check the backups of ${manifest.zone}: ${reasonOf(error)}`];
  }
}
