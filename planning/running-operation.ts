/** Finds a running operation by its standard workflow id: the id that clients give it, such as `roll-zone03-web`. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { ClientError } from '../connections/errors.ts';
import type { OperationType } from '../domain/operations.ts';
import { STANDARD_ID_MEMO } from '../domain/operations/hand-written-inputs.ts';
import { operationIdOfRun, type WorkflowRunInfo } from '../domain/operations/operation-id.ts';
import { visibilityEqualsCondition } from '../domain/text/visibility-query.ts';

interface StandardName {
  readonly type: OperationType;
  readonly id: string;
}

export interface RunningOperation {
  readonly workflowId: string;
  /** Operation id, which distinguishes this run from later ones with the same workflow id. */
  readonly operation: string;
}

/** @param except a workflow id to ignore */
export async function findRunningOperation(
  client: Client,
  name: StandardName,
  except?: string,
): Promise<RunningOperation | undefined> {
  const found = name.id === except ? undefined : await findByWorkflowId(client, name.id);
  return found ?? findUnderAnotherId(client, name, except);
}

export async function findByWorkflowId(client: Client, id: string): Promise<RunningOperation | undefined> {
  const found = await describeIfRunning(client, id);
  return found && runningOperationOf(found);
}

export async function describeIfRunning(
  client: Client,
  id: string,
): Promise<WorkflowExecutionDescription | undefined> {
  try {
    const found = await client.workflow.getHandle(id).describe();
    return found.status.name === 'RUNNING' ? found : undefined;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

/** Finds an operation that was started from a hand-written input, under a workflow id that its user chose. */
export async function findUnderAnotherId(
  client: Client,
  { type, id }: StandardName,
  except?: string,
): Promise<RunningOperation | undefined> {
  const query = `${visibilityEqualsCondition('WorkflowType', type)} AND ExecutionStatus = 'Running'`;
  for await (const { workflowId, memo } of client.workflow.list({ query })) {
    if (memo?.[STANDARD_ID_MEMO] !== id || workflowId === id || workflowId === except) continue;
    // The list can lag behind, and show an operation that has just ended.
    const found = await findByWorkflowId(client, workflowId);
    if (found !== undefined) return found;
  }
  return undefined;
}

const runningOperationOf = (run: WorkflowRunInfo): RunningOperation => ({
  workflowId: run.workflowId,
  operation: operationIdOfRun(run),
});

/** @throws {ClientError} if `running` is set */
export function refuseDuplicate(id: string, running: RunningOperation | undefined): void {
  if (running === undefined) return;
  const { workflowId } = running;
  throw new ClientError(
    'refused',
    `Cannot start "${id}": the same operation is already running as "${workflowId}"`,
    {
      expectation: `no such running operation; inspect it with "zonewright op show ${workflowId}"`,
    },
  );
}
