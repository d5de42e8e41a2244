/**
 * ProveBackup: proves an existing backup again, since it may have been damaged in storage.
 *
 * 1. Check that the backup has a snapshot.
 * 2. Restore it into a temporary etcd, compare, and record the result. There is nothing to undo.
 * 3. Copy it to the replica, if there is one and it has no copy yet.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { ProofRecord } from '../../domain/etcd/backup.ts';
import { operations } from '../../domain/operations.ts';
import { verifyBackupByRestoring } from './proof.ts';
import { copyBackupToReplica } from './replicate.ts';
import { runOperation } from '../runtime/run-operation.ts';

export const proveBackup = (raw: unknown): Promise<ProofRecord> =>
  runOperation(
    operations.ProveBackup,
    raw,
    async (operation, { zone, bucket, backup, limitMs, attached }) => {
      const { state, snapshot } = await operation.read['backup.describe'](
        { bucket, zone, backup },
        'describing the backup',
      );
      if (snapshot === undefined) {
        throw ApplicationFailure.nonRetryable(
          `Cannot prove backup "${backup}": it is ${state}, expected one with a snapshot`,
          'Conflict',
        );
      }
      const proof = await operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, { bucket, zone, backup, snapshot }, limitMs),
        `restoring ${backup} into a temporary etcd`,
      );
      if (!attached) await copyBackupToReplica(operation, { zone, backup }, limitMs);
      return proof;
    },
  );
