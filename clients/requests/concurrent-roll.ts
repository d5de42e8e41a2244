/** Starts a roll of a service that is already being rolled: it queues behind the running roll, and may abort it. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { firstRunIdOf, operationIdOf } from '../../domain/operations/operation-id.ts';
import { controlOperation } from '../operations/controls.ts';
import type { OperationRequest } from './request.ts';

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
 * @throws {ClientError} if a second roll is already queued
 */
export async function findRunningRoll(client: Client, id: string): Promise<RunningRoll | undefined> {
  // Service names cannot contain underscores, so this cannot be another service's id.
  const other = `${id}_next`;
  const [first, second] = await Promise.all([id, other].map((one) => runningOperationId(client, one)));
  if (first !== undefined && second !== undefined) {
    throw new ClientError(EXIT.refused, `Cannot queue another roll: "${id}" and "${other}" are both open`, {
      expectation: 'at most one open roll of the service; abort the queued one with "zonewright op abort"',
    });
  }
  if (first !== undefined) return { id, operation: first, next: other };
  return second === undefined ? undefined : { id: other, operation: second, next: id };
}

async function runningOperationId(client: Client, id: string): Promise<string | undefined> {
  try {
    const found = await client.workflow.getHandle(id).describe();
    return found.status.name === 'RUNNING' ? operationIdOf(id, firstRunIdOf(found)) : undefined;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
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
