/** A verified user's call, and what its checks read: payloads, and the workflow that it addresses. */
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import protos, { type temporal } from '@temporalio/proto';
import { UnreadablePayload, type EncryptionCodec } from '../../../connections/payloads/codec.ts';
import { SEARCH_ATTRIBUTES } from '../../../domain/operations/search-attributes.ts';
import type { UserRights, WorkflowFacts } from '../../../domain/users/rights.ts';
import type { Sender } from '../relay.ts';
import { Refusal } from './refusal.ts';
import { RELEASE_MEMO, type RecordedRelease } from '../../../domain/approvals/scope.ts';

const service = protos.temporal.api.workflowservice.v1;

export interface UserCall {
  readonly rights: UserRights;
  readonly namespace: string;
  readonly codec: EncryptionCodec;
  readonly send: Sender;
}

export type Execution = temporal.api.common.v1.IWorkflowExecution | null | undefined;
export type WorkflowInfo = temporal.api.workflow.v1.IWorkflowExecutionInfo;

/** The memo field in which the proxy notes who started a workflow. Like Temporal's `identity`, it is not encrypted. */
export const STARTER_MEMO = 'proxyUser';

/** Decodes payloads as a worker would. A payload that a worker cannot decode would stall its workflow. */
export async function readPayloads(
  { codec }: UserCall,
  payloads: Payload[] | null | undefined,
): Promise<unknown[]> {
  try {
    const decrypted = await codec.decode(payloads ?? []);
    return decrypted.map((payload) => defaultPayloadConverter.fromPayload(payload));
  } catch (error) {
    throw new Refusal(error instanceof UnreadablePayload ? error.message : 'a payload is not valid JSON');
  }
}

export async function describeWorkflow(
  { namespace, send }: UserCall,
  execution: Execution,
): Promise<WorkflowInfo> {
  const request = service.DescribeWorkflowExecutionRequest.encode({
    namespace,
    execution: execution ?? null,
  });
  const response = await send('DescribeWorkflowExecution', Buffer.from(request.finish()));
  return service.DescribeWorkflowExecutionResponse.decode(response).workflowExecutionInfo ?? {};
}

export const factsOf = ({ execution, type, searchAttributes, memo }: WorkflowInfo): WorkflowFacts => ({
  id: execution?.workflowId ?? '',
  type: type?.name ?? '',
  zone: textOf(searchAttributes?.indexedFields?.[SEARCH_ATTRIBUTES.zone]),
  starter: textOf(memo?.fields?.[STARTER_MEMO]),
});

/** Adds the release that a worker has recorded, which may be encrypted. */
export async function factsWithRelease(info: WorkflowInfo, call: UserCall): Promise<WorkflowFacts> {
  const payload = info.memo?.fields?.[RELEASE_MEMO];
  // A memo whose key has been retired must not fail a whole list of operations.
  const [release] = await readPayloads(call, payload && [payload]).catch(() => []);
  return { ...factsOf(info), release: release as RecordedRelease | undefined };
}

/** Reads a string, or a list of one string. Returns `undefined` for any other payload. */
function textOf(payload: Payload | undefined): string | undefined {
  try {
    const [value] = [defaultPayloadConverter.fromPayload<unknown>(payload ?? {})].flat();
    return typeof value === 'string' ? value : undefined;
  } catch {
    return undefined;
  }
}
