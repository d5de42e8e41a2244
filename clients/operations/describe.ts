/** Finds an operation by what people call it: its workflow id, or one of its runs as tags, records and commands name it. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { noteDeprecated } from '../../connections/deprecation.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { operationOf } from '../../domain/operations/operation-id.ts';
import { queryMatch } from '../../domain/text/visibility-query.ts';

/** Of `roll-zone03-web.c2ca84dc` the workflow id and the end of its first run's id. */
const ONE_RUN = /^(.+)\.([0-9a-f]{8})$/;

/** The workflow id in a name; with `run` where it names one run only. */
export function partsOf(name: string): { readonly workflowId: string; readonly run?: string } {
  const [, workflowId, run] = ONE_RUN.exec(name) ?? [];
  return workflowId === undefined || run === undefined ? { workflowId: name } : { workflowId, run };
}

/**
 * What Temporal knows of an operation: of its last run, or of the one that is named.
 *
 * @param runId of a run that is known already
 * @throws {UnknownOperation}
 */
export async function describeWorkflow(
  client: Client,
  name: string,
  runId?: string,
): Promise<WorkflowExecutionDescription> {
  const { workflowId, run } = runId === undefined ? partsOf(name) : { workflowId: name, run: undefined };
  try {
    const found = await client.workflow.getHandle(workflowId, runId).describe();
    if (run === undefined || operationOf(found) === name) return found;
    const earlier = await earlierRun(client, workflowId, name);
    if (earlier !== undefined) return await client.workflow.getHandle(workflowId, earlier).describe();
  } catch (error) {
    if (!(error instanceof WorkflowNotFoundError)) throw error;
  }
  const proof = runId === undefined ? await describeByDeprecatedId(client, name) : undefined;
  if (proof !== undefined) return proof;
  throw new UnknownOperation(name);
}

/** Temporal does not know it, or does not know it any more. */
export class UnknownOperation extends ClientError {
  constructor(name: string) {
    super(EXIT.usage, `Cannot find operation "${name}"`, {
      expectation: 'an id that "zonewright op list --all" shows',
    });
  }
}

/** In a visibility query: a run that went on as another is no operation of its own. */
export const LAST_RUN = "ExecutionStatus != 'ContinuedAsNew'";

async function earlierRun(client: Client, workflowId: string, name: string): Promise<string | undefined> {
  const query = `${queryMatch('WorkflowId', workflowId)} AND ${LAST_RUN}`;
  for await (const info of client.workflow.list({ query })) if (operationOf(info) === name) return info.runId;
  return undefined;
}

// Workflow ids of 0.1.0 that are spelled differently now.

/** A proof's id ends with the name of its backup, which has a dot: `prove-zone03-backup-zone03.69300b96`. */
const PROOF_WITH_DOT = /^prove-.+\.[0-9a-f]{8}$/;

/** Finds a proof by its id of 0.1.0: one that was started since, with a dash in its id, or else one that 0.1.0 started. */
async function describeByDeprecatedId(
  client: Client,
  id: string,
): Promise<WorkflowExecutionDescription | undefined> {
  if (!PROOF_WITH_DOT.test(id)) return undefined;
  const currentId = id.replaceAll('.', '-');
  for (const workflowId of [currentId, id]) {
    try {
      const found = await client.workflow.getHandle(workflowId).describe();
      if (workflowId === currentId) noteDeprecated(`operation id "${id}": use "${currentId}"`);
      return found;
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }
  return undefined;
}
