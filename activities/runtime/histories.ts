/** Reads the history of a workflow's run, with its payloads. */
import type { Client } from '@temporalio/client';
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import {
  decode,
  visit,
  walkGetWorkflowExecutionHistoryResponse,
} from '@temporalio/common/internal/internal-non-workflow';
import type { temporal } from '@temporalio/proto';

export type HistoryEvent = temporal.api.history.v1.IHistoryEvent;
type Payloads = temporal.api.common.v1.IPayloads | null | undefined;

/** Fetches a run's events, and applies the client's codec to their payloads, which `fetchHistory` does not. */
export async function fetchDecodedHistory(
  client: Client,
  workflowId: string,
  runId: string,
): Promise<HistoryEvent[]> {
  const history = await client.workflow.getHandle(workflowId, runId).fetchHistory();
  const { payloadCodecs } = client.options.loadedDataConverter;
  await visit({ history }, walkGetWorkflowExecutionHistoryResponse, {
    transformPayloads: (payloads) => decode(payloadCodecs, payloads),
    transformPayload: async (payload) => (await decode(payloadCodecs, [payload]))[0]!,
  });
  return history.events ?? [];
}

export const firstPayload = <T>(payloads: Payloads): T | undefined => {
  const [payload] = payloads?.payloads ?? [];
  return payload && defaultPayloadConverter.fromPayload<T>(payload as Payload);
};
