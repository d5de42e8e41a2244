import { ApplicationFailure } from '@temporalio/workflow';
import type { ProofRecord } from '../../domain/etcd/backup.ts';
import { operations } from '../../domain/operations.ts';
import { prove } from './proof.ts';
import { runOperation } from '../runtime/run-operation.ts';

/** Proves a backup again: what was whole once may have been damaged since. */
export const proveBackup = (raw: unknown): Promise<ProofRecord> =>
  runOperation(operations.ProveBackup, raw, async (operation, { zone, bucket, backup, limitMs }) => {
    const found = await operation.look('backup.describe', { bucket, zone, backup }, 'looking at the backup');
    if (found.snapshot === undefined) {
      throw ApplicationFailure.nonRetryable(
        `Cannot prove backup "${backup}": it is ${found.state}, expected one with a snapshot`,
        'Conflict',
      );
    }
    return operation.asStep(
      'proof',
      () => prove(operation, { bucket, zone, backup }, limitMs),
      `restoring ${backup} into a scratch etcd`,
    );
  });
