/** Finds the running roll of a service, behind which a new roll queues. */
import type { Client } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { findRunningOperation } from '../running-operation.ts';
import { queuedId } from '../../domain/operations/service-ids.ts';

export interface RunningRoll {
  readonly id: string;
  /** Operation id, which distinguishes this run from later ones with the same workflow id. */
  readonly operation: string;
  /** The unused workflow id to give to a roll that queues behind this one. */
  readonly next: string;
}

/**
 * Finds the running roll of a service. At most one more roll may queue behind it.
 *
 * @param id the workflow id that a roll of this service normally gets
 * @param except a workflow id to ignore
 * @throws {ClientError} if a second roll is already queued
 */
export async function findRunningRoll(
  client: Client,
  id: string,
  except?: string,
): Promise<RunningRoll | undefined> {
  const other = queuedId(id);
  const [first, second] = await Promise.all(
    [id, other].map((one) => findRunningOperation(client, { type: 'RollingServiceUpdate', id: one }, except)),
  );
  if (first !== undefined && second !== undefined) {
    throw new ClientError(
      'refused',
      `Cannot queue another roll: "${first.workflowId}" and "${second.workflowId}" are both open`,
      {
        expectation: 'at most one open roll of the service; abort the queued one with "zonewright op abort"',
      },
    );
  }
  if (first !== undefined) return { id: first.workflowId, operation: first.operation, next: other };
  return second === undefined ? undefined : { id: second.workflowId, operation: second.operation, next: id };
}
