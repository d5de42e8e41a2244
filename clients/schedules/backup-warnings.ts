import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { backupWarnings } from '../../domain/backups/freshness.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { backupScheduleId, findSchedule } from '../../domain/schedule-client.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { listZoneBackups } from '../etcd/backups.ts';

/** The backup warnings of `zone health`. Never rejects, because the rest of the report is useful without them. */
export async function readBackupWarnings(
  client: Client,
  context: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<string[]> {
  try {
    const [schedule, backups] = await Promise.all([
      findSchedule(client.schedule, backupScheduleId(manifest.zone)),
      listZoneBackups(context, manifest.zone),
    ]);
    return backupWarnings(manifest, schedule, backups, Date.now());
  } catch (error) {
    return [`cannot check the backups of ${manifest.zone}: ${reasonOf(error)}`];
  }
}
