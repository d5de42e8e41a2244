/** The Temporal API calls that the proxy allows a zone's worker: only those needed to serve that zone's task queue. */
import protos from '@temporalio/proto';
import { createHmac, timingSafeEqual } from 'node:crypto';
import { zoneQueue } from '../../domain/queues.ts';

const service = protos.temporal.api.workflowservice.v1;

/** The authenticated caller of a request. */
export interface ZoneProxyCaller {
  readonly zone: string;
  readonly namespace: string;
  /** HMAC key that signs task tokens. Only the proxies know it, so a valid signature shows that one issued the token. */
  readonly secret: Buffer;
  /** All HMAC keys whose task token signatures are accepted: `secret`, and those derived from other proxy keys. */
  readonly accepted: readonly Buffer[];
}

export interface TemporalCallFilter {
  /** Returns the request to forward to Temporal, or `undefined` to refuse it. */
  readonly request: (bytes: Buffer, caller: ZoneProxyCaller) => Buffer | undefined;
  readonly response?: (bytes: Buffer, caller: ZoneProxyCaller) => Buffer;
}

interface Heartbeat {
  readonly taskQueue?: string | null;
}
interface DecodedRequest {
  readonly namespace?: string | null;
  readonly taskQueue?: { readonly name?: string | null } | string | null;
  readonly stickyTaskQueue?: string | null;
  readonly workerHeartbeat?: Heartbeat | readonly Heartbeat[] | null;
}
interface Message {
  decode(bytes: Uint8Array): DecodedRequest;
}

/** Allows a request that names the right namespace, and no task queue other than that of the caller's zone. */
const forOwnQueue = (message: Message, mustName = false): TemporalCallFilter => ({
  request(bytes, { zone, namespace }) {
    const decoded = message.decode(bytes);
    const { taskQueue, stickyTaskQueue, workerHeartbeat } = decoded;
    const queue = typeof taskQueue === 'string' ? taskQueue : taskQueue?.name;
    const named = [queue, stickyTaskQueue, ...[workerHeartbeat ?? []].flat().map((one) => one.taskQueue)];
    const queues = named.filter((name) => Boolean(name));
    const isItsOwn = queues.every((name) => name === zoneQueue(zone)) && (!mustName || queues.length > 0);
    return decoded.namespace === namespace && isItsOwn ? bytes : undefined;
  },
});

/** Replaces the task token, which is field 1 of every such message. In protobuf, a field's last occurrence wins. */
const withToken = (bytes: Buffer, taskToken: Uint8Array): Buffer =>
  Buffer.concat([bytes, service.PollActivityTaskQueueResponse.encode({ taskToken }).finish()]);

const sealOf = (token: Uint8Array, { zone, secret }: ZoneProxyCaller): Buffer =>
  createHmac('sha256', secret).update(`${zone}\n`).update(token).digest();
const SEAL_BYTES = 32;

/** Allows a request only if its task token was issued to the caller's zone. */
const forOwnTask = (message: {
  decode(bytes: Uint8Array): { readonly namespace?: string | null; readonly taskToken?: Uint8Array | null };
}): TemporalCallFilter => ({
  request(bytes, caller) {
    const { namespace, taskToken } = message.decode(bytes);
    const sealed = Buffer.from(taskToken ?? []);
    const seal = sealed.subarray(0, SEAL_BYTES);
    const token = sealed.subarray(SEAL_BYTES);
    const hasValidSeal =
      seal.length === SEAL_BYTES &&
      caller.accepted.some((secret) => timingSafeEqual(seal, sealOf(token, { ...caller, secret })));
    return hasValidSeal && namespace === caller.namespace ? withToken(bytes, token) : undefined;
  },
});

const poll: TemporalCallFilter = {
  ...forOwnQueue(service.PollActivityTaskQueueRequest, true),
  response(bytes, caller) {
    const { taskToken } = service.PollActivityTaskQueueResponse.decode(bytes);
    if (taskToken.length === 0) return bytes;
    return withToken(bytes, Buffer.concat([sealOf(taskToken, caller), taskToken]));
  },
};

/** The allowed methods of `temporal.api.workflowservice.v1.WorkflowService`. The proxy serves no others. */
export const ALLOWED_TEMPORAL_CALLS: Readonly<Record<string, TemporalCallFilter>> = {
  GetSystemInfo: { request: (bytes) => bytes },
  DescribeNamespace: forOwnQueue(service.DescribeNamespaceRequest),
  PollActivityTaskQueue: poll,
  RecordActivityTaskHeartbeat: forOwnTask(service.RecordActivityTaskHeartbeatRequest),
  RespondActivityTaskCompleted: forOwnTask(service.RespondActivityTaskCompletedRequest),
  RespondActivityTaskFailed: forOwnTask(service.RespondActivityTaskFailedRequest),
  RespondActivityTaskCanceled: forOwnTask(service.RespondActivityTaskCanceledRequest),
  RecordWorkerHeartbeat: forOwnQueue(service.RecordWorkerHeartbeatRequest),
  ShutdownWorker: forOwnQueue(service.ShutdownWorkerRequest),
};
