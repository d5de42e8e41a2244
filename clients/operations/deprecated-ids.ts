/** Workflow ids of 0.1.0 that are spelled differently now. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { noteDeprecated } from '../../connections/deprecation.ts';

/** A proof's id ends with the name of its backup, which has a dot: `prove-zone03-backup-zone03.69300b96`. */
const PROOF_WITH_DOT = /^prove-.+\.[0-9a-f]{8}$/;

/** Finds a proof by its id of 0.1.0: one that was started since, with a dash in its id, or else one that 0.1.0 started. */
export async function describeByDeprecatedId(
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
