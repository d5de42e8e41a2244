/** A roll of a service that is being rolled already: it stands in line, and may take the first one back. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { firstRunOf, operationIdOf } from '../../domain/operations/operation-id.ts';
import { controlOperation } from '../operations/controls.ts';
import type { OperationRequest } from './request.ts';

export interface RollAtWork {
  readonly id: string;
  /** This very one, and no later one of its id. */
  readonly operation: string;
  /** The id that is free for the next one. */
  readonly next: string;
}

/**
 * The roll of a service that is at work; one more may wait behind it.
 *
 * @param id of a first one
 * @throws {ClientError} refused, where one waits already
 */
export async function rollAtWork(client: Client, id: string): Promise<RollAtWork | undefined> {
  // No name of a service has an underscore.
  const other = `${id}_next`;
  const [first, second] = await Promise.all([id, other].map((one) => running(client, one)));
  if (first !== undefined && second !== undefined) {
    throw new ClientError(EXIT.refused, `Cannot roll once more: "${id}" and "${other}" are both open`, {
      expectation: 'one at most; "zonewright op abort" ends the one that waits',
    });
  }
  if (first !== undefined) return { id, operation: first, next: other };
  return second === undefined ? undefined : { id: other, operation: second, next: id };
}

async function running(client: Client, id: string): Promise<string | undefined> {
  try {
    const found = await client.workflow.getHandle(id).describe();
    return found.status.name === 'RUNNING' ? operationIdOf(id, firstRunOf(found)) : undefined;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

type Roll = OperationRequest<'RollingServiceUpdate'>;

/** The first one is aborted once the second is there: a command that dies in between has lost no wish. */
export const superseding = (request: Roll, first: RollAtWork, say: (line: string) => void): Roll => ({
  ...request,
  start: async (client, asker, wish) => {
    if ('approvedPlan' in asker)
      throw new ClientError(
        EXIT.usage,
        `Cannot take back "${first.id}" for a roll that nobody has approved yet`,
        {
          expectation: '--queue with --ask, or --supersede without it',
        },
      );
    const handle = await request.start(client, asker, wish);
    const abort = { actor: asker.actor, reason: `superseded by ${request.id}` };
    try {
      await controlOperation(client, first.operation, 'abort', abort);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // It has ended, or is past its point of no return: the second follows all the same.
      say(error.message);
    }
    return handle;
  },
});
