/** Starts a roll of a service that is already being rolled: it queues behind the running roll, and may abort it. */
import type { Client } from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { controlOperation } from '../../clients/operations/controls.ts';
import type { OperationRequest } from '../request.ts';
import { findRunningOperation } from '../running-operation.ts';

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
  // Service names cannot contain underscores, so this cannot be another service's id.
  const other = `${id}_next`;
  const [first, second] = await Promise.all(
    [id, other].map((one) => findRunningOperation(client, { type: 'RollingServiceUpdate', id: one }, except)),
  );
  if (first !== undefined && second !== undefined) {
    throw new ClientError(
      EXIT.refused,
      `Cannot queue another roll: "${first.workflowId}" and "${second.workflowId}" are both open`,
      {
        expectation: 'at most one open roll of the service; abort the queued one with "zonewright op abort"',
      },
    );
  }
  if (first !== undefined) return { id: first.workflowId, operation: first.operation, next: other };
  return second === undefined ? undefined : { id: second.workflowId, operation: second.operation, next: id };
}

type Roll = OperationRequest<'RollingServiceUpdate'>;

/**
 * Wraps a roll request so that starting it also aborts the running roll. The abort comes second, so that a crash in
 * between does not lose the new roll.
 */
export const withAbortOfRunningRoll = (
  request: Roll,
  first: RunningRoll,
  report: (line: string) => void,
): Roll => ({
  ...request,
  start: async (client, starter, requestId) => {
    if ('approvedPlan' in starter)
      throw new ClientError(
        EXIT.usage,
        `Cannot supersede "${first.id}" with a roll that is not approved yet`,
        {
          expectation: '--queue with --ask, or --supersede without --ask',
        },
      );
    const handle = await request.start(client, starter, requestId);
    const abort = { actor: starter.actor, reason: `superseded by ${request.id}` };
    try {
      await controlOperation(client, first.operation, 'abort', abort);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // The first roll has ended or passed its commit point. The new roll still runs after it.
      report(error.message);
    }
    return handle;
  },
});
