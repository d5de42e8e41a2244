/**
 * EtcdBackupRestore: backs up a zone's etcd and proves the backup by restoring it.
 *
 * 1. Create the backup's folder in the zone store. Undo: delete the folder and its contents.
 * 2. Check that etcd still holds the same cluster. Upload a snapshot into the folder, add the recovery set, and record the
 *    snapshot's metadata.
 * 3. Restore the snapshot into a temporary etcd and compare. From here on the backup is kept. If the proof cannot run, the
 *    operation fails, but keeps the backup as unproven.
 * 4. Assess all backups, pin those from before a loss, a restore or a change of key, and delete those that nothing keeps.
 *    No undo; a failed deletion is only reported.
 * 5. Copy the backup to the replica, if there is one. No undo; a failure fails the operation, but keeps the backup.
 * 6. Call the URL of an outside monitor, if there is one and the backups have no open problem. A failure is only reported.
 *
 * An attached cluster gets no recovery set and no copy, and is never defragmented.
 */
import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import {
  backupFolder,
  type BackupOrigin,
  type BackupStartRecord,
  type ProofRecord,
  type SnapshotRecord,
} from '../../domain/etcd/backup.ts';
import { skippedChecksText } from '../../domain/etcd/proof.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  isDamagedBackupFailure,
  requireBackupSource,
  type BackupSource,
  verifyBackupByRestoring,
} from './proof.ts';
import type { Operation } from '../runtime/operation.ts';
import { failureType } from '../runtime/failure-types.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { defragmentEtcdWhenDue } from './defragment-when-due.ts';
import { copyBackupToReplica } from './replicate.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import type { EtcdBackupResult } from '../../domain/operations/etcd.ts';
import type { RetentionOutcome } from '../../activities/etcd/retention-mutations.ts';
import { notCheckedProblem } from '../../domain/etcd/problems.ts';

export const etcdBackupRestore = (raw: unknown): Promise<EtcdBackupResult> =>
  runOperation(operations.EtcdBackupRestore, raw, async (operation, input) => {
    const { zone, bucket, limitMs, attached } = input;
    const backup = operation.id;
    const origin = await requireBackupSource(operation, input, attached);
    // The snapshot and the proof share the time limit. The proof gets at least a third of it.
    const deadline = Date.now() + limitMs;
    const { snapshot, missing } = await takeBackup(
      operation,
      origin,
      bucket,
      Math.floor((2 * limitMs) / 3),
      input.oneShot && { oneShot: true },
    );
    const proofMs = Math.max(deadline - Date.now(), Math.floor(limitMs / 3));
    const proof = await proveOrKeepUnproven(operation, input, snapshot, proofMs);
    const { verdict, checks, secretNotRead } = proof;
    exemptBackupFromRollback(operation);
    const retained = await assessAndApplyRetention(operation, input);
    if (!attached) await defragmentEtcdWhenDue(input);
    // The copy comes last, so that a broken replica does not stop retention and defragmentation.
    const copied = attached ? {} : await copyBackupToReplica(operation, { zone, backup }, limitMs);
    const notCompared = skippedChecksText(checks);
    const { problems } = retained;
    const concern =
      problems?.map(({ text }) => text).join('\n') ??
      (verdict === 'proven' ? undefined : `Backup "${backup}" is only ${verdict}: ${notCompared}`);
    if (input.strict && concern !== undefined) throw ApplicationFailure.nonRetryable(concern, 'GateFailed');
    const pinged = verdict === 'proven' ? await pingMonitor(operation, zone, problems) : {};
    const { key, versionId, bytes, sha256, keys, lastRevision } = snapshot;
    return {
      backup,
      verdict,
      notCompared,
      ...(secretNotRead === undefined ? {} : { secretNotRead }),
      ...(missing.length === 0 ? {} : { missingFromRecoverySet: missing }),
      snapshot: { key, versionId, bytes, sha256, keys, lastRevision },
      ...retained,
      ...copied,
      ...pinged,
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
  limitMs: number,
): Promise<ProofRecord> {
  const { zone, bucket } = input;
  const backup = operation.id;
  try {
    return await operation.askOnFailure('proof', () =>
      operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, { bucket, zone, backup, snapshot }, limitMs),
        'restoring the backup into a temporary etcd',
      ),
    );
  } catch (error) {
    const couldNotRun =
      error instanceof TemporalFailure && !isCancellation(error) && !isDamagedBackupFailure(error);
    if (couldNotRun) {
      operation.commit(`backup ${backup} is kept as unproven`, 'etcd-backup');
      // Without retention, a border whose disk stays full would fill the bucket with unproven backups.
      await applyRetention(operation, input);
    }
    throw error;
  }
}

export interface TakenBackup {
  readonly snapshot: SnapshotRecord;
  /** The first few documents that the recovery set lacks. */
  readonly missing: readonly string[];
}

/**
 * Takes an etcd backup named after the operation, without verifying it. A rollback deletes the backup.
 *
 * @param marks a `safety` backup is taken even if etcd holds a different cluster, because a restore repairs that
 */
export async function takeBackup(
  operation: Operation,
  { attached, ...origin }: BackupSource,
  bucket: string,
  limitMs: number,
  marks: Pick<BackupStartRecord, 'safety' | 'oneShot'> = {},
): Promise<TakenBackup> {
  const { zone } = origin;
  const backup = operation.id;
  const folder = backupFolder(zone, backup);
  const cluster = await operation.read['backup.cluster'](
    { bucket, ...origin },
    'reading which cluster to expect',
  );
  await applyPlan(operation, [claimStep(operation, { ...origin, ...marks }, bucket)]);
  const store = attached ? 'the bucket' : 'the zone store';
  const stream = () =>
    operation.waitFor['etcd.snapshot'](
      { bucket, folder, backup, ...(cluster && { cluster, acceptsOtherCluster: marks.safety }) },
      {
        what: `etcd to be streamed to ${store}`,
        giveUpMs: limitMs,
        attemptMs: limitMs,
        progressMs: limitMs / 2,
        zone,
      },
    );
  const record = await operation.asStep('snapshot', stream, `streaming etcd to ${store}`);
  // The set follows the snapshot, so that it has every key that the snapshot's Secrets can be encrypted with. It
  // precedes the metadata, so that a backup is not listed as complete without it.
  const { missing } = attached
    ? { missing: [] }
    : await operation.mutate['backup.collect']({ bucket, zone, backup }, 'storing the recovery set');
  try {
    await operation.mutate['backup.settle']({ bucket, folder, record }, 'recording the snapshot metadata');
  } catch (error) {
    // This operation had got further before Temporal's database was restored, and its backup may be proven.
    if (failureType(error) === 'Conflict')
      operation.commit(`backup ${backup} already had a snapshot`, 'etcd-backup');
    throw error;
  }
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
const ASSESSMENT_MS = 60_000;

/** Exempts the new backup from rollback. Called before retention deletes older backups that the new one replaces. */
export const exemptBackupFromRollback = (operation: Operation): void =>
  operation.commit(`backup ${operation.id} is proven`, 'etcd-backup');

type Retained = RetentionOutcome & Pick<EtcdBackupResult, 'notRemoved'>;

/** Retention assesses the backups itself, so they are read a second time only if it has waited or failed. */
async function assessAndApplyRetention(
  operation: Operation,
  input: InputOf<'EtcdBackupRestore'>,
): Promise<Retained> {
  const { bucket, zone } = input;
  const retained = await applyRetention(operation, input, operation.id);
  if (retained.notRemoved === undefined) return retained;
  try {
    const assessed = await operation.mutateNonCancellable['backup.assess'](
      { bucket, zone, proven: operation.id },
      'assessing the backups',
      { giveUpMs: ASSESSMENT_MS },
    );
    return { ...retained, ...assessed };
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return { ...retained, problems: [notCheckedProblem(zone, reasonOf(error))] };
  }
}

async function applyRetention(
  operation: Operation,
  { bucket, zone, retention }: InputOf<'EtcdBackupRestore'>,
  proven?: string,
): Promise<Retained> {
  const summary = 'deleting expired backups';
  const options = { giveUpMs: RETENTION_MS };
  try {
    if (await isRestoreOpen(zone))
      return { removed: [], notRemoved: 'a restore is open, and may need one of them' };
    return await operation.asStep(
      'retention',
      () =>
        retention === undefined
          ? operation.mutateNonCancellable['backup.retain']({ bucket, zone, proven }, summary, options)
          : operation.mutateNonCancellable['backup.retainAtLeast'](
              { bucket, zone, proven, rules: retention },
              summary,
              options,
            ),
      summary,
    );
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

async function pingMonitor(
  operation: Operation,
  zone: string,
  problems: Retained['problems'],
): Promise<Pick<EtcdBackupResult, 'notPinged'>> {
  if (problems !== undefined)
    return { notPinged: 'no outside monitor is called while the backups have an open problem' };
  try {
    await operation.mutateNonCancellable['backup.ping']({ zone }, 'telling the outside monitor', {
      giveUpMs: 30_000,
    });
    return {};
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return { notPinged: reasonOf(error) };
  }
}
