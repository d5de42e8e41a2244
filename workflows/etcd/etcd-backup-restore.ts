/**
 * EtcdBackupRestore: backs up a zone's etcd and proves the backup by restoring it.
 *
 * 1. Create the backup's folder in the zone store. Undo: delete the folder and its contents.
 * 2. Stream a snapshot into the folder, and record its metadata.
 * 3. Restore the snapshot into a scratch etcd and compare. From here on the backup is kept.
 * 4. Delete the backups that the retention rules no longer keep. No undo; a failure is only reported.
 */
import { TemporalFailure } from '@temporalio/workflow';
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
import { requireActiveZone, verifyBackupByRestoring } from './proof.ts';
import type { Operation } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { defragmentEtcdWhenDue } from './defragment-when-due.ts';

export interface EtcdBackupResult {
  readonly backup: string;
  readonly verdict: ProofRecord['verdict'];
  /** The checks that could not be made, as text. Empty if the backup is fully proven. */
  readonly notCompared: string;
  readonly snapshot: Pick<SnapshotRecord, 'key' | 'versionId' | 'bytes' | 'sha256' | 'keys' | 'lastRevision'>;
  /** Backups that retention deleted. If retention failed, `notRemoved` says why; the new backup is still valid. */
  readonly removed: readonly string[];
  readonly notRemoved?: string;
}

export const etcdBackupRestore = (raw: unknown): Promise<EtcdBackupResult> =>
  runOperation(operations.EtcdBackupRestore, raw, async (operation, input) => {
    const { zone, bucket, limitMs } = input;
    const backup = operation.id;
    const origin = await requireActiveZone(operation, bucket, zone);
    const snapshot = await takeBackup(operation, origin, bucket, limitMs / 2);
    // If the verification fails, the user can retry it, or roll back, which deletes the backup.
    const { verdict, checks } = await operation.askOnFailure('proof', () =>
      operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, { bucket, zone, backup }, limitMs / 3),
        'restoring the backup into a scratch etcd',
      ),
    );
    exemptBackupFromRollback(operation);
    const retained = await applyRetention(operation, input);
    await defragmentEtcdWhenDue(input);
    const { key, versionId, bytes, sha256, keys, lastRevision } = snapshot;
    return {
      backup,
      verdict,
      notCompared: skippedChecksText(checks),
      snapshot: { key, versionId, bytes, sha256, keys, lastRevision },
      ...retained,
    };
  });

/** Takes an etcd backup named after the operation, without verifying it. A rollback deletes the backup. */
export async function takeBackup(
  operation: Operation,
  origin: BackupOrigin,
  bucket: string,
  limitMs: number,
): Promise<SnapshotRecord> {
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
  await operation.mutate['backup.settle']({ bucket, folder, record }, 'recording the snapshot metadata');
  return record;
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
