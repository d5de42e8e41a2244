import type { Client } from '@temporalio/client';
import { staleEpochReason } from '../../domain/lock/epoch.ts';
import type { LockRequest, LockHolder, LockState, OperationLiveness } from '../../domain/lock/leases.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { timeOfFinalRecord } from '../cloud/store/final-records.ts';

/**
 * Returns the id of the client's Temporal namespace. It is unique per installation and survives a database restore.
 * Not cached, because a different server may take over the same address.
 */
export async function getNamespaceId({ workflowService, options }: Client): Promise<string> {
  const { namespaceInfo } = await workflowService.describeNamespace({ namespace: options.namespace });
  return namespaceInfo?.id ?? '';
}

interface Closing {
  readonly holders: readonly LockHolder[];
  /** Maximum time between an operation writing its record and its workflow closing. */
  readonly closingMs: number;
}

/** Uses the zone store to detect finished operations that a Temporal restore or workflow reset has revived. */
export const staleOperationDetector = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  bucket: string,
) => {
  const endOf = (operation: string, signal: AbortSignal) => timeOfFinalRecord(s3, bucket, operation, signal);
  return {
    /** Returns why the operation can never get the lock, or `undefined` if it can. */
    async whyNever(holding: LockState, request: LockRequest, signal: AbortSignal) {
      const why = staleEpochReason(holding, request, await getNamespaceId(temporal));
      if (why !== undefined || !(await endOf(request.operation, signal))) return why;
      return `this operation has already ended; its workflow was reset, or Temporal was restored from a backup`;
    },

    /**
     * Marks operations as lost if Temporal reports them as running although they have written their final record.
     * Only lock holders get time to close; a queued operation would be granted a lease during that time.
     */
    async withEnded(
      lives: ReadonlyMap<string, OperationLiveness>,
      { holders, closingMs }: Closing,
      signal: AbortSignal,
    ) {
      const open = [...lives].flatMap(([operation, life]) => (life === 'at work' ? [operation] : []));
      const ends = await Promise.all(open.map((operation) => endOf(operation, signal)));
      const isClosing = (operation: string, end: Date) =>
        holders.some((holder) => holder.operation === operation) && Date.now() - end.getTime() <= closingMs;
      const lost = open.filter((operation, n) => ends[n] !== undefined && !isClosing(operation, ends[n]));
      return new Map([...lives, ...lost.map((operation) => [operation, 'lost'] as const)]);
    },
  };
};
