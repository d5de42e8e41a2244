/** Finds an operation by its workflow id, or by the id with a run suffix that tags, records and commands use. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { withDecodedActivities } from '../../connections/payloads/pending-activities.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';

/** Matches `roll-zone03-web.c2ca84dc`: the workflow id, then the last eight characters of the first run id. */
const NAME_WITH_RUN = /^(.+)\.([0-9a-f]{8})$/;

/** Splits an operation name into its workflow id and optional run suffix. */
export function parseOperationName(name: string): { readonly workflowId: string; readonly run?: string } {
  const [, workflowId, run] = NAME_WITH_RUN.exec(name) ?? [];
  return workflowId === undefined || run === undefined ? { workflowId: name } : { workflowId, run };
}

/**
 * Describes an operation's latest run, or the run that the name's suffix selects.
 *
 * @param runId describe exactly this run
 * @throws {UnknownOperation}
 */
export async function describeWorkflow(
  client: Client,
  name: string,
  runId?: string,
): Promise<WorkflowExecutionDescription> {
  const { workflowId, run } =
    runId === undefined ? parseOperationName(name) : { workflowId: name, run: undefined };
  try {
    const found = await client.workflow.getHandle(workflowId, runId).describe();
    if (run === undefined || operationIdOfRun(found) === name)
      return await withDecodedActivities(client, found);
    const earlier = await earlierRun(client, workflowId, name);
    if (earlier !== undefined) return await describeWorkflow(client, workflowId, earlier);
  } catch (error) {
    if (!(error instanceof WorkflowNotFoundError)) throw error;
  }
  throw new UnknownOperation(name);
}

/** Temporal has no workflow with this name, possibly because its retention period has passed. */
export class UnknownOperation extends ClientError {
  constructor(name: string) {
    super('usage', `Cannot find operation "${name}"`, {
      expectation: 'an id that "zonewright op list --all" shows',
    });
  }
}

/** Visibility query term that excludes runs that continued as new, so that each operation appears once. */
export const EXCLUDE_CONTINUED_AS_NEW_FILTER = "ExecutionStatus != 'ContinuedAsNew'";

async function earlierRun(client: Client, workflowId: string, name: string): Promise<string | undefined> {
  const query = `${visibilityEqualsCondition('WorkflowId', workflowId)} AND ${EXCLUDE_CONTINUED_AS_NEW_FILTER}`;
  for await (const info of client.workflow.list({ query }))
    if (operationIdOfRun(info) === name) return info.runId;
  return undefined;
}
