/**
 * EtcdBackupRestore: backs up a zone's etcd and proves the backup by restoring it.
 *
 * 1. Create the backup's folder in the zone store. Undo: delete the folder and its contents.
 * 2. Stream a snapshot into the folder, add the recovery set, and record the snapshot's metadata.
 * 3. Restore the snapshot into a scratch etcd and compare. From here on the backup is kept. If the proof cannot run, the
 *    operation fails, but keeps the backup as unproven.
 * 4. Delete the backups that the retention rules no longer keep. No undo; a failure is only reported.
 * 5. Copy the backup to the replica, if there is one. No undo; a failure fails the operation, but keeps the backup.
 *
 * An attached cluster gets no recovery set and no copy, and is never defragmented.
 */
import { isCancellation, patched, TemporalFailure } from '@temporalio/workflow';
import {
  backupFolder,
  type BackupOrigin,
  type ProofRecord,
  type SnapshotRecord,
} from '../../domain/etcd/backup.ts';
import { skippedChecksText } from '../../domain/etcd/proof.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  isDamagedBackupFailure,
  RECOVERY_SET_PATCH,
  requireBackupSource,
  type BackupSource,
  verifyBackupByRestoring,
} from './proof.ts';
import type { Operation } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { defragmentEtcdWhenDue } from './defragment-when-due.ts';
import { copyBackupToReplica } from './replicate.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

export interface EtcdBackupResult {
  readonly backup: string;
  readonly verdict: ProofRecord['verdict'];
  /** The checks that could not be made, as text. Empty if the backup is fully proven. */
  readonly notCompared: string;
  /** Why the proof read no canary Secret through an API server. */
  readonly secretNotRead?: string;
  /** The first few zone store documents that the recovery set should hold but lacks. Absent if it is complete. */
  readonly missingFromRecoverySet?: readonly string[];
  readonly snapshot: Pick<SnapshotRecord, 'key' | 'versionId' | 'bytes' | 'sha256' | 'keys' | 'lastRevision'>;
  /** Backups that retention deleted. If retention failed, `notRemoved` says why; the new backup is still valid. */
  readonly removed: readonly string[];
  readonly notRemoved?: string;
  /** The replica bucket that the backup was copied to. Absent if the context has none. */
  readonly replica?: string;
}

export const etcdBackupRestore = (raw: unknown): Promise<EtcdBackupResult> =>
  runOperation(operations.EtcdBackupRestore, raw, async (operation, input) => {
    const { zone, bucket, limitMs, attached } = input;
    const backup = operation.id;
    const origin = await requireBackupSource(operation, input, attached);
    const { snapshot, missing } = await takeBackup(operation, origin, bucket, limitMs / 2);
    const { verdict, checks, secretNotRead } = await proveOrKeepUnproven(operation, input, snapshot);
    exemptBackupFromRollback(operation);
    const retained = await applyRetention(operation, input);
    if (!attached) await defragmentEtcdWhenDue(input);
    // The copy comes last, so that a broken replica does not stop retention and defragmentation.
    const copied = attached ? {} : await copyBackupToReplica(operation, { zone, backup }, limitMs);
    const { key, versionId, bytes, sha256, keys, lastRevision } = snapshot;
    return {
      backup,
      verdict,
      notCompared: skippedChecksText(checks),
      ...(secretNotRead === undefined ? {} : { secretNotRead }),
      ...(missing.length === 0 ? {} : { missingFromRecoverySet: missing }),
      snapshot: { key, versionId, bytes, sha256, keys, lastRevision },
      ...retained,
      ...copied,
    };
  });

/**
 * Proves the new backup. If the proof finds damage, the user can retry it, or roll back, which deletes the backup. If
 * the proof cannot run, the snapshot may well be the zone's best one, so a rollback keeps it.
 */
async function proveOrKeepUnproven(
  operation: Operation,
  input: InputOf<'EtcdBackupRestore'>,
  snapshot: SnapshotRecord,
): Promise<ProofRecord> {
  const { zone, bucket, limitMs } = input;
  const backup = operation.id;
  try {
    return await operation.askOnFailure('proof', () =>
      operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, { bucket, zone, backup, snapshot }, limitMs / 3),
        'restoring the backup into a scratch etcd',
      ),
    );
  } catch (error) {
    const couldNotRun =
      error instanceof TemporalFailure && !isCancellation(error) && !isDamagedBackupFailure(error);
    if (couldNotRun && patched(KEEP_UNPROVEN_PATCH)) {
      operation.commit(`backup ${backup} is kept as unproven`, 'etcd-backup');
      // Without retention, a border whose disk stays full would fill the bucket with unproven backups.
      await applyRetention(operation, input);
    }
    throw error;
  }
}

/** Patch id. Older runs delete a backup whose proof could not run. */
const KEEP_UNPROVEN_PATCH = 'backup-keep-unproven';

export interface TakenBackup {
  readonly snapshot: SnapshotRecord;
  /** The first few documents that the recovery set lacks. */
  readonly missing: readonly string[];
}

/** Takes an etcd backup named after the operation, without verifying it. A rollback deletes the backup. */
export async function takeBackup(
  operation: Operation,
  { attached, ...origin }: BackupSource,
  bucket: string,
  limitMs: number,
): Promise<TakenBackup> {
  const { zone } = origin;
  const backup = operation.id;
  const folder = backupFolder(zone, backup);
  await applyPlan(operation, [claimStep(operation, origin, bucket)]);
  const stream = () =>
    operation.waitFor['etcd.snapshot'](
      { bucket, folder, backup },
      {
        what: 'etcd to be streamed to the zone store',
        giveUpMs: limitMs,
        attemptMs: limitMs,
        progressMs: limitMs / 2,
        zone,
      },
    );
  const record = await operation.asStep('snapshot', stream, 'streaming etcd to the zone store');
  // The set follows the snapshot, so that it has every key that the snapshot's Secrets can be encrypted with. It
  // precedes the metadata, so that a backup is not listed as complete without it.
  const { missing } =
    !attached && patched(RECOVERY_SET_PATCH)
      ? await operation.mutate['backup.collect']({ bucket, zone, backup }, 'storing the recovery set')
      : { missing: [] };
  await operation.mutate['backup.settle']({ bucket, folder, record }, 'recording the snapshot metadata');
  return { snapshot: record, missing };
}

const claimStep = (operation: Operation, origin: BackupOrigin, bucket: string): PlannedStep => {
  const { actor, reason } = operation.input;
  const claim = {
    format: 1 as const,
    ...origin,
    backup: operation.id,
    actor,
    reason,
    startedAt: new Date().toISOString(),
  };
  return {
    step: 'folder',
    kind: 'etcd-backup',
    name: `${origin.domain}-backup`,
    summary: `creating the S3 folder of backup ${operation.id}`,
    plan: { bucket, folder: backupFolder(origin.zone, operation.id), claim },
  };
};

const RETENTION_MS = 5 * 60_000;

/** Exempts the new backup from rollback. Called before retention deletes older backups that the new one replaces. */
export const exemptBackupFromRollback = (operation: Operation): void =>
  operation.commit(`backup ${operation.id} is proven`, 'etcd-backup');

async function applyRetention(
  operation: Operation,
  { bucket, zone, retention }: InputOf<'EtcdBackupRestore'>,
): Promise<Pick<EtcdBackupResult, 'removed' | 'notRemoved'>> {
  const summary = 'deleting expired backups';
  const options = { giveUpMs: RETENTION_MS };
  try {
    if (patched('retention-waits-for-restores') && (await isRestoreOpen(zone)))
      return { removed: [], notRemoved: 'a restore is open, and may need one of them' };
    const { removed } = await operation.asStep(
      'retention',
      () =>
        retention === undefined
          ? operation.mutateNonCancellable['backup.retain']({ bucket, zone }, summary, options)
          : operation.mutateNonCancellable['backup.retainAtLeast'](
              { bucket, zone, rules: retention },
              summary,
              options,
            ),
      summary,
    );
    return { removed };
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return { removed: [], notRemoved: reasonOf(error) };
  }
}

/** A restore pins its backup only once it is approved and has the lock, which can take hours. */
const isRestoreOpen = (zone: string): Promise<boolean> =>
  scheduleReadOnlyActivity['restores.open'](
    { zone },
    { ...SHORT_ACTIVITY_OPTIONS, summary: 'looking for open restores' },
  );
