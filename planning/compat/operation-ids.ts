/** Operation ids of earlier releases, which scripts may still use. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { withDecodedActivities } from '../../connections/payloads/pending-activities.ts';

/** In 0.1.0, the id of an `etcd prove` operation contained a dot: `prove-zone03-backup-zone03.69300b96`. */
const PROOF_WITH_DOT = /^prove-.+\.[0-9a-f]{8}$/;

/** Describes an `etcd prove` operation by its 0.1.0 id. Tries the id with dashes for dots first, then as given. */
export async function describeByDeprecatedId(
  client: Client,
  id: string,
): Promise<WorkflowExecutionDescription | undefined> {
  if (!PROOF_WITH_DOT.test(id)) return undefined;
  const currentId = id.replaceAll('.', '-');
  for (const workflowId of [currentId, id]) {
    try {
      const found = await withDecodedActivities(
        client,
        await client.workflow.getHandle(workflowId).describe(),
      );
      if (workflowId === currentId) printDeprecationWarning(`operation id "${id}": use "${currentId}"`);
      return found;
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }
  return undefined;
}
