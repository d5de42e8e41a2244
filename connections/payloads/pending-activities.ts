/** The SDK decodes a workflow description's memo, but leaves its pending activities as Temporal sent them. */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import { decode, decodeOptionalFailure } from '@temporalio/common/lib/internal-non-workflow/codec-helpers.js';

/** Applies the client's codec to the heartbeat details and last failure of each pending activity, in place. */
export async function withDecodedActivities(
  client: Client,
  description: WorkflowExecutionDescription,
): Promise<WorkflowExecutionDescription> {
  for (const pending of description.raw.pendingActivities ?? []) {
    const { payloadCodecs } = client.options.loadedDataConverter;
    const { heartbeatDetails, lastFailure } = pending;
    if (heartbeatDetails?.payloads)
      heartbeatDetails.payloads = await decode(payloadCodecs, heartbeatDetails.payloads);
    pending.lastFailure = (await decodeOptionalFailure(payloadCodecs, lastFailure)) ?? null;
  }
  return description;
}
