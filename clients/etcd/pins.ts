/** Pins and unpins backups. A pinned backup is exempt from the zone's retention rules. Both acknowledge the problem that the backup is kept for. */
import { loadContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';
import {
  withBackupUnpinned,
  withBackupPinned,
  type BackupPin,
  type RetentionRecord,
} from '../../domain/etcd/retention-record.ts';
import { withAws } from '../../connections/aws.ts';
import { recordAssessment } from '../../connections/backups/assessment.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { withAcknowledged } from '../../domain/etcd/tracking.ts';
import { backupStoreOf, chooseBackup, findZoneOfBackups } from '../../planning/etcd/backups.ts';

export interface PinnedBackup {
  readonly zone: string;
  readonly backup: string;
}

/** Exempts a backup from retention. @throws {ClientError} if it does not exist or has not passed a test restore */
export function pinBackup(name: string, wanted: string, pin: BackupPin): Promise<PinnedBackup> {
  const choose = ({ facts: { zone }, backups, record }: BackupAssessment): string => {
    const found = chooseBackup(backups, wanted, zone, {
      isFit: (one) => isProven(one) && !one.ofCopy,
      what: 'proven backup',
    });
    const { backup, state } = found;
    if (isProven(found) || state === 'archived' || record.pins[backup] !== undefined) return backup;
    throw new ClientError('refused', `Cannot pin backup "${backup}": it is ${state}`, {
      expectation: `a proven backup; prove it with "zonewright etcd prove ${zone} ${backup}"`,
    });
  };
  return changePin(name, choose, (record, backup) => withBackupPinned(record, backup, pin));
}

/** Makes a backup subject to the retention rules again. Does nothing if the backup is not pinned. */
export function unpinBackup(name: string, wanted: string): Promise<PinnedBackup> {
  const choose = ({ facts: { zone }, backups, record: { pins } }: BackupAssessment): string => {
    // Something else may have deleted a pinned backup.
    const names = new Set([...backups.map(({ backup }) => backup), ...Object.keys(pins)]);
    const choices = [...names].map((backup) => ({ backup }));
    return chooseBackup(choices, wanted, zone, {
      isFit: ({ backup }) => pins[backup] !== undefined,
      what: 'pinned backup',
    }).backup;
  };
  return changePin(name, choose, withBackupUnpinned);
}

async function changePin(
  name: string,
  choose: (assessment: BackupAssessment) => string,
  change: (record: RetentionRecord, backup: string) => RetentionRecord,
): Promise<PinnedBackup> {
  const context = loadContext();
  const zone = await findZoneOfBackups(name, context);
  const assessment = await withAws(context, (aws) =>
    recordAssessment(backupStoreOf(aws, context.store.bucket), { zone, now: Date.now() }, (found) => {
      const backup = choose(found);
      return change(withAcknowledged(found.record, backup), backup);
    }),
  );
  return { zone, backup: choose(assessment) };
}
