/** What a restore does before it stops anything: it checks that it can succeed, and backs up the current etcd. */
import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { RestorePlan } from '../../domain/plans/etcd/restore.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { takeBackup } from './etcd-backup-restore.ts';
import { verifyBackupByRestoring, type BackupSource } from './proof.ts';
import type { BackupName } from '../../activities/cloud/store/backups.ts';

/** Ends the operation, without a question, if the snapshot, the zone's image or its keys cannot be used. */
export async function assertRestorePossible(
  operation: Operation,
  { zone, backup }: RestorePlan,
  bucket: string,
): Promise<void> {
  const then = 'the restore fails';
  await operation.waitOrThrow['restore.check'](
    { bucket, zone, backup },
    { what: 'the snapshot to be checked', then, attemptMs: 30 * MINUTE },
  );
  await operation.waitOrThrow['keys.ready'](
    { zone },
    { what: `the "pki" Temporal worker to open the zone's keys`, then, giveUpMs: 5 * MINUTE },
  );
}

/** How long etcd may fail to respond before it is considered down. */
const ETCD_TIMEOUT_MS = 2 * MINUTE;
/** The same if EC2 shows no quorum. The manifest can list directors that are not members, so etcd is still tried. */
const NO_QUORUM_TIMEOUT_MS = 15_000;

/**
 * Takes and proves a backup of the current etcd. If etcd is down, asks the user whether to continue without one, unless
 * the approved plan says that its quorum is terminated.
 */
export async function takeSafetyBackup(
  operation: Operation,
  plan: RestorePlan,
  bucket: string,
): Promise<{ readonly isEtcdUp: boolean; readonly safety?: string | undefined }> {
  const { zone, domain, zoneCreatedAt, recovery } = plan;
  const outage = await etcdOutage(operation, plan);
  if (outage === undefined) {
    const origin = { zone, domain, zoneCreatedAt };
    return { isEtcdUp: true, safety: await takeProvenSafetyBackup(operation, origin, bucket, 60 * MINUTE) };
  }
  if (recovery?.quorum === 'terminated') return { isEtcdUp: false };
  const choice = await operation.ask({
    id: 'no-safety-backup',
    text: `etcd of ${domain} is not responding (${outage}), so it cannot be backed up first. Restore anyway?`.slice(
      0,
      500,
    ),
    choices: ['restore', 'abort'],
    default: 'abort',
  });
  if (choice !== 'restore')
    throw createDeclinedFailure('The restore was declined because etcd could not be backed up first');
  return { isEtcdUp: false };
}

/** Takes and proves a backup. Returns its name, unless it failed and the user has skipped it. */
export function takeProvenSafetyBackup(
  operation: Operation,
  origin: BackupSource,
  bucket: string,
  limitMs: number,
): Promise<string | undefined> {
  const name = { bucket, zone: origin.zone, backup: operation.id };
  return operation.skippable('a proven safety backup', async () => {
    await takeBackup(operation, origin, bucket, limitMs, { safety: true });
    operation.afterFailure(async ({ undone }) => {
      if (!undone.includes('folder')) await pinSafetyBackup(operation, name);
    });
    await operation.askOnFailure('proof', () =>
      operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, name, limitMs),
        'proving the safety backup',
      ),
    );
    return name.backup;
  });
}

/** Keeps a backup from retention until a user unpins it. */
export async function pinForRestore(operation: Operation, name: BackupName, reason: string): Promise<void> {
  const pin = { ...name, operation: operation.id, reason, at: new Date().toISOString() };
  await operation.mutateNonCancellable['recovery.pin'](pin, `pinning ${name.backup}`, {
    giveUpMs: 5 * MINUTE,
  });
}

/** Pins the only copy of what a restore discards, proven or not. A rollback can no longer delete it afterwards. */
export const pinSafetyBackup = (
  operation: Operation,
  { bucket, zone }: Omit<BackupName, 'backup'>,
): Promise<void> =>
  pinForRestore(operation, { bucket, zone, backup: operation.id }, 'it holds the state before a restore');

/** Returns why etcd is not responding, or `undefined` if it responds. */
async function etcdOutage(
  operation: Operation,
  { zone, recovery }: RestorePlan,
): Promise<string | undefined> {
  const { quorum = 'running', directors } = recovery ?? {};
  if (directors?.every(({ state }) => state !== 'running') === true) return 'no director is running';
  const what = 'etcd to respond, so that it can be backed up';
  const then = quorum === 'terminated' ? 'the restore continues' : 'you are asked whether to continue';
  const giveUpMs = quorum === 'running' ? ETCD_TIMEOUT_MS : NO_QUORUM_TIMEOUT_MS;
  try {
    await operation.waitOrThrow['etcd.answers']({}, { what, then, giveUpMs, zone });
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return reasonOf(error);
  }
}
