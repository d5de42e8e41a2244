import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';

/** Enough for the largest etcd. It bounds the wait for a replica that is unreachable. */
const LONGEST_COPY_MS = 30 * MINUTE;

/**
 * Copies a proven backup to the replica, if the workers' context names one. There is no undo: a copy expires by the
 * bucket's lifecycle rule. Call it once the backup is exempt from rollback, because a failed copy fails the operation.
 *
 * @param limitMs the time limit of the whole operation
 * @returns the name of the replica bucket, if the backup was copied
 */
export async function copyBackupToReplica(
  operation: Operation,
  { zone, backup }: { readonly zone: string; readonly backup: string },
  limitMs: number,
): Promise<{ readonly replica?: string }> {
  const { bucket } = await operation.read['backup.replica']({}, 'checking for a replica');
  if (bucket === null) return {};
  const leftMs = Date.parse(operation.status.progress().startedAt) + limitMs - Date.now();
  const giveUpMs = Math.min(Math.max(leftMs, limitMs / 6), LONGEST_COPY_MS);
  const wait = {
    what: `the backup to be copied to the replica "${bucket}"`,
    then: 'the operation fails, and the backup is kept',
    giveUpMs,
    attemptMs: giveUpMs,
    progressMs: giveUpMs / 2,
  };
  try {
    await operation.asStep(
      'replica',
      () => operation.waitOrThrow['backup.replicate']({ zone, backup }, wait),
      'copying the backup to the replica',
    );
    return { replica: bucket };
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    throw ApplicationFailure.nonRetryable(
      `Backup "${backup}" is kept, but was not copied to the replica "${bucket}" (to try again, run "zonewright etcd prove ${zone} ${backup}"): ${reasonOf(error)}`,
      failureType(error) === 'InvalidInput' ? 'GateFailed' : failureType(error),
    );
  }
}
