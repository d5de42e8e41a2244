/** The SDK decodes a workflow description's memo, but leaves its pending activities as Temporal sent them. */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import type { Payload } from '@temporalio/common';
import {
  decode,
  visit,
  walkDescribeWorkflowExecutionResponse,
} from '@temporalio/common/internal/internal-non-workflow';

/** Applies the client's codec to the heartbeat details and last failure of each pending activity, in place. */
export async function withDecodedActivities(
  client: Client,
  description: WorkflowExecutionDescription,
): Promise<WorkflowExecutionDescription> {
  const decodeAll = (payloads: Payload[]) =>
    decode(client.options.loadedDataConverter.payloadCodecs, payloads);
  await visit(
    { pendingActivities: description.raw.pendingActivities ?? [] },
    walkDescribeWorkflowExecutionResponse,
    {
      transformPayloads: decodeAll,
      transformPayload: async (payload) => (await decodeAll([payload]))[0]!,
    },
  );
  return description;
}
