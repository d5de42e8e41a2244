/** Telling an operation what to do. */
import {
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
  WorkflowUpdateRPCTimeoutOrCancelledError,
  type Client,
  type WorkflowExecutionDescription,
} from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { TAKEN_UP_MS } from '../../connections/pollers.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { firstRunOf } from '../../domain/operations/operation-id.ts';
import { withRedactedReason } from '../../domain/text/people.ts';
import { actor } from './actor.ts';
import { describeWorkflow } from './describe.ts';

export type Control = 'pause' | 'resume' | 'abort' | 'decide';

export interface ControlRequest {
  /** Who asks; by default the person at this computer. */
  readonly actor?: string;
  /** How the actor is called, where the actor is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly question?: string;
  readonly choice?: string;
}

/** A worker that has taken it up may have a long history to read first. */
const ANSWER_MS = 12_000;
/** Of Temporal's API: a worker is at the workflow. */
const STARTED = 2;

/**
 * Sends a control and returns the operation's answer.
 *
 * @param updateId the same request sent again under it is answered again and counts once
 * @throws {ClientError} refused, with the operation's reason; or queued, since no worker takes it up
 */
export async function controlOperation(
  client: Client,
  name: string,
  control: Control,
  request: ControlRequest,
  updateId: string = crypto.randomUUID(),
): Promise<string> {
  const tooLong = inputLimitIssue(request);
  if (tooLong !== undefined) throw new InvalidInput(`the request to ${control} "${name}"`, [tooLong]);
  const operation = await describeWorkflow(client, name);
  // It may go on as a new run at any moment.
  const firstExecutionRunId = firstRunOf(operation);
  const handle = client.workflow.getHandle(operation.workflowId, undefined, { firstExecutionRunId });
  const args: [object] = [{ actor: actor(), ...withRedactedReason(request) }];
  const send = (patienceMs: number): Promise<string> =>
    client.withDeadline(Date.now() + patienceMs, () =>
      handle.executeUpdate<string, [object]>(control, { args, updateId }),
    );
  try {
    return await send(TAKEN_UP_MS).catch(async (error: unknown) => {
      const isAtIt =
        isSilence(error) && Number((await handle.describe()).raw.pendingWorkflowTask?.state) === STARTED;
      if (!isAtIt) throw error;
      return send(ANSWER_MS);
    });
  } catch (error) {
    if (error instanceof WorkflowUpdateFailedError)
      throw new ClientError(EXIT.refused, error.cause?.message ?? error.message);
    if (error instanceof WorkflowNotFoundError)
      throw new ClientError(EXIT.refused, `Cannot ${control} "${name}": it has ended`);
    throw isSilence(error) ? queued(control, name, operation) : error;
  }
}

const isSilence = (error: unknown): boolean => error instanceof WorkflowUpdateRPCTimeoutOrCancelledError;

/** Temporal keeps it for the next worker, in memory. */
const queued = (control: Control, name: string, { taskQueue }: WorkflowExecutionDescription): ClientError =>
  new ClientError(
    EXIT.waiting,
    `"${control}" of "${name}" is queued: no worker of "${taskQueue}" has taken it up yet`,
    {
      expectation: `a worker: once one runs it counts, and "zonewright op explain ${name}" says so`,
    },
  );
