/** Reads the result or failure of a finished operation. */
import { ApplicationFailure, WorkflowFailedError, type Client } from '@temporalio/client';
import { reasonOf } from '../../domain/failures/failure.ts';

export interface OperationFailure {
  readonly type: string;
  readonly message: string;
  readonly details?: unknown;
}

/** Extracts the operation's own error type, message and details from Temporal's wrapper. */
export function toOperationFailure(error: WorkflowFailedError): OperationFailure {
  const { cause } = error;
  const message = reasonOf(error);
  if (!(cause instanceof ApplicationFailure)) return { type: cause?.name ?? error.name, message };
  const [details] = cause.details ?? [];
  return { type: cause.type ?? 'Failed', message, ...(details === undefined ? {} : { details }) };
}

export interface OperationResultOrFailure {
  readonly failure?: OperationFailure;
  readonly result?: unknown;
}

/** Waits for an operation to end, and returns its result or failure. */
export async function waitForOperationEnd(
  client: Client,
  id: string,
  runId?: string,
): Promise<OperationResultOrFailure> {
  try {
    return { result: await client.workflow.getHandle(id, runId).result() };
  } catch (error) {
    if (error instanceof WorkflowFailedError) return { failure: toOperationFailure(error) };
    throw error;
  }
}
