/** Pins and unpins backups. A pinned backup is exempt from the zone's retention rules. */
import { loadContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { withBackupUnpinned, withBackupPinned, type BackupPin } from '../../domain/etcd/retention-record.ts';
import {
  findZoneOfBackups,
  listZoneBackups,
  updateZoneBackupRetention,
  chooseBackup,
  readZoneBackupRetention,
} from '../../planning/etcd/backups.ts';

export interface PinnedBackup {
  readonly zone: string;
  readonly backup: string;
}

/** Exempts a backup from retention. @throws {ClientError} if it does not exist or has not passed a test restore */
export async function pinBackup(name: string, wanted: string, pin: BackupPin): Promise<PinnedBackup> {
  const context = loadContext();
  const zone = await findZoneOfBackups(name, context);
  const fit = { isFit: isProven, what: 'proven backup' };
  const found = chooseBackup(await listZoneBackups(context, zone), wanted, zone, fit);
  const { backup, state } = found;
  if (!isProven(found)) {
    throw new ClientError('refused', `Cannot pin backup "${backup}": it is ${state}`, {
      expectation: `a proven backup; prove it with "zonewright etcd prove ${zone} ${backup}"`,
    });
  }
  await updateZoneBackupRetention(context, zone, (record) => withBackupPinned(record, backup, pin));
  return { zone, backup };
}

/** Makes a backup subject to the retention rules again. Does nothing if the backup is not pinned. */
export async function unpinBackup(name: string, wanted: string): Promise<PinnedBackup> {
  const context = loadContext();
  const zone = await findZoneOfBackups(name, context);
  const { pins } = await readZoneBackupRetention(context, zone);
  const isFit = (one: Backup): boolean => pins[one.backup] !== undefined;
  const backups = await listZoneBackups(context, zone);
  const { backup } = chooseBackup(backups, wanted, zone, { isFit, what: 'pinned backup' });
  await updateZoneBackupRetention(context, zone, (record) => withBackupUnpinned(record, backup));
  return { zone, backup };
}
