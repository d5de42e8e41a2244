/** RestoreObjects: restores Kubernetes objects from a proven backup into a running zone. */
import { ApplicationFailure } from '@temporalio/workflow';
import type { RestoreObjectsResult } from '../../domain/objects/summary.ts';
import { operations } from '../../domain/operations.ts';
import { runOperation } from '../runtime/run-operation.ts';

export const restoreObjects = (raw: unknown): Promise<RestoreObjectsResult> =>
  runOperation(operations.RestoreObjects, raw, () => {
    throw ApplicationFailure.nonRetryable('Cannot restore objects: this is not implemented yet', 'Conflict');
  });
