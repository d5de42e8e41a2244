/** Pins and unpins backups, and acknowledges their problems. A pinned backup is exempt from the zone's retention rules. */
import { loadContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';
import {
  withBackupUnpinned,
  withBackupPinned,
  type BackupPin,
  type RetentionRecord,
} from '../../domain/etcd/retention-record.ts';
import { withAws } from '../../connections/aws.ts';
import { recordAssessment } from '../../connections/backups/assessment.ts';
import { assessBackups, type BackupAssessment } from '../../domain/etcd/assessment.ts';
import {
  withAcknowledged,
  withAcknowledgedByPin,
  type HistoryAnswer,
} from '../../domain/etcd/acknowledgement.ts';
import { backupStoreOf, chooseBackup, findZoneOfBackups } from '../../planning/etcd/backups.ts';

export interface PinnedBackup {
  readonly zone: string;
  readonly backup: string;
  /** Set if the change has also acknowledged a restore that may have been a copy. */
  readonly warning?: string;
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
export const unpinBackup = (name: string, wanted: string): Promise<PinnedBackup> =>
  changePin(name, (found) => choosePinned(found, wanted), withBackupUnpinned);

function choosePinned(
  { facts: { zone }, backups, record: { pins } }: BackupAssessment,
  wanted: string,
): string {
  // Something else may have deleted a pinned backup.
  const names = new Set([...backups.map(({ backup }) => backup), ...Object.keys(pins)]);
  const choices = [...names].map((backup) => ({ backup }));
  return chooseBackup(choices, wanted, zone, {
    isFit: ({ backup }) => pins[backup] !== undefined,
    what: 'pinned backup',
  }).backup;
}

export interface AcknowledgedProblem {
  readonly zone: string;
  /** The backup that is kept for the problem. It stays pinned. */
  readonly backup: string;
  /** The backup that `latest` stands for now. */
  readonly latest?: string;
}

/** Ends the problem that a backup is kept for. */
export async function acknowledgeProblem(
  name: string,
  wanted: string,
  answer: HistoryAnswer | undefined,
): Promise<AcknowledgedProblem> {
  const change = (found: BackupAssessment): RetentionRecord =>
    withAcknowledged(found, { zone: found.facts.zone, backup: choosePinned(found, wanted) }, answer);
  const before = await changeRecord(name, change);
  const { latest } = assessBackups({ ...before.facts, record: change(before) });
  return {
    zone: before.facts.zone,
    backup: choosePinned(before, wanted),
    ...(latest && { latest: latest.backup }),
  };
}

async function changePin(
  name: string,
  choose: (assessment: BackupAssessment) => string,
  change: (record: RetentionRecord, backup: string) => RetentionRecord,
): Promise<PinnedBackup> {
  const before = await changeRecord(name, (found) =>
    change(withAcknowledgedByPin(found.record, choose(found)), choose(found)),
  );
  const { zone } = before.facts;
  const backup = choose(before);
  const endsRestore = before.problems.some((one) => one.kind === 'restore' && one.backup === backup);
  if (!endsRestore || !isAttachedClusterName(zone)) return { zone, backup };
  const warning = `this also acknowledges that ${zone} was restored, so "latest" comes from the restored etcd. If that was only a copy, back up the real cluster now`;
  return { zone, backup, warning };
}

/** Returns the assessment from before the change. */
async function changeRecord(
  name: string,
  change: (assessment: BackupAssessment) => RetentionRecord,
): Promise<BackupAssessment> {
  const context = loadContext();
  const zone = await findZoneOfBackups(name, context);
  return withAws(context, (aws) =>
    recordAssessment(backupStoreOf(aws, context.store.bucket), { zone, now: Date.now() }, change),
  );
}
