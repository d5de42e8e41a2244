/**
 * Decrypts the activity tasks that the proxy hands to a border, and encrypts what the border reports. A border therefore
 * needs no payload key, and sees only the tasks of its own zone.
 */
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import {
  visit,
  walkPollActivityTaskQueueResponse,
  walkRecordActivityTaskHeartbeatRequest,
  walkRespondActivityTaskCanceledRequest,
  walkRespondActivityTaskCompletedRequest,
  walkRespondActivityTaskFailedRequest,
} from '@temporalio/common/internal/internal-non-workflow';
import protos from '@temporalio/proto';
import { isEncrypted, type EncryptionCodec } from '../../connections/payloads/codec.ts';
import { withEncodedText } from '../../domain/failures/encoded-text.ts';

const service = protos.temporal.api.workflowservice.v1;

type Transform = (payloads: Payload[]) => Promise<Payload[]>;
type Rewriter = (bytes: Buffer, transform: Transform) => Promise<Buffer>;

interface MessageType<Message> {
  decode(bytes: Uint8Array): Message;
  encode(message: NoInfer<Message>): { finish(): Uint8Array };
}

/** Returns a function that transforms all payloads of a message, except the headers, which no codec encrypts. */
const rewriter =
  <Message>(
    type: MessageType<Message>,
    walk: Parameters<typeof visit<NoInfer<Message>>>[1],
    prepare?: (message: Message) => void,
  ): Rewriter =>
  async (bytes, transform) => {
    const message = type.decode(bytes);
    prepare?.(message);
    await visit(message, walk, {
      transformPayloads: transform,
      transformPayload: async (payload) => (await transform([payload]))[0]!,
      skipHeaders: true,
    });
    return Buffer.from(type.encode(message).finish());
  };

const TASK = rewriter(service.PollActivityTaskQueueResponse, walkPollActivityTaskQueueResponse);

/** The requests of a border that carry payloads, by method. */
const REPORTS: Readonly<Record<string, Rewriter>> = {
  RecordActivityTaskHeartbeat: rewriter(
    service.RecordActivityTaskHeartbeatRequest,
    walkRecordActivityTaskHeartbeatRequest,
  ),
  RespondActivityTaskCompleted: rewriter(
    service.RespondActivityTaskCompletedRequest,
    walkRespondActivityTaskCompletedRequest,
  ),
  RespondActivityTaskCanceled: rewriter(
    service.RespondActivityTaskCanceledRequest,
    walkRespondActivityTaskCanceledRequest,
  ),
  RespondActivityTaskFailed: rewriter(
    service.RespondActivityTaskFailedRequest,
    walkRespondActivityTaskFailedRequest,
    (request) => {
      if (request.failure) request.failure = withEncodedText(request.failure, defaultPayloadConverter);
    },
  ),
};

/**
 * Encrypts a border's request. Returns `undefined` to refuse one that already has an encrypted payload: a border has no
 * key, so it would be a copy from another history, which could come back decrypted as a heartbeat's details.
 */
export async function encryptRequest(
  method: string,
  bytes: Buffer,
  codec: EncryptionCodec,
): Promise<Buffer | undefined> {
  const rewrite = REPORTS[method];
  if (rewrite === undefined || codec.keyIds.length === 0) return bytes;
  let hasCopy = false;
  const encrypted = await rewrite(bytes, (payloads) => {
    hasCopy ||= payloads.some(isEncrypted);
    return codec.encode(payloads);
  });
  if (hasCopy) return undefined;
  return codec.encryptWith === undefined ? bytes : encrypted;
}

/**
 * Decrypts the response to a poll. A response without encrypted payloads is returned as it is.
 *
 * @throws {UnreadablePayload}
 */
export async function decryptTask(bytes: Buffer, codec: EncryptionCodec): Promise<Buffer> {
  let wasEncrypted = false;
  const decrypted = await TASK(bytes, (payloads) => {
    wasEncrypted ||= payloads.some(isEncrypted);
    return codec.decode(payloads);
  });
  return wasEncrypted ? decrypted : bytes;
}

/** Builds the request that fails one attempt of a task, so that Temporal retries it and shows the reason. */
export function retryRequest(task: Buffer, namespace: string, reason: string): Buffer {
  const { taskToken } = service.PollActivityTaskQueueResponse.decode(task);
  const failure = { message: reason, applicationFailureInfo: { type: 'UnreadablePayload' } };
  return Buffer.from(
    service.RespondActivityTaskFailedRequest.encode({ namespace, taskToken, failure }).finish(),
  );
}
