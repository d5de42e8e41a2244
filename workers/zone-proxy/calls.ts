/** What the worker of a zone may ask of Temporal: to work on the queue of its zone, and nothing else. */
import protos from '@temporalio/proto';
import { createHmac, timingSafeEqual } from 'node:crypto';
import { zoneQueue } from '../../domain/queues.ts';

const service = protos.temporal.api.workflowservice.v1;

/** Who asks, and for what. */
export interface Caller {
  readonly zone: string;
  readonly namespace: string;
  /** Known to the proxies only: what is sealed with it was given by one of them. */
  readonly secret: Buffer;
  /** The secrets that a token may be sealed with: `secret`, and those of the proxy's other keys. */
  readonly accepted: readonly Buffer[];
}

export interface Call {
  /** The request as Temporal shall see it; nothing where it is refused. */
  readonly request: (bytes: Buffer, caller: Caller) => Buffer | undefined;
  readonly response?: (bytes: Buffer, caller: Caller) => Buffer;
}

interface Heartbeat {
  readonly taskQueue?: string | null;
}
interface Asked {
  readonly namespace?: string | null;
  readonly taskQueue?: { readonly name?: string | null } | string | null;
  readonly stickyTaskQueue?: string | null;
  readonly workerHeartbeat?: Heartbeat | readonly Heartbeat[] | null;
}
interface Message {
  decode(bytes: Uint8Array): Asked;
}

/** A request that names the namespace, and no queue but that of the caller's zone. */
const ofItsQueue = (message: Message, mustName = false): Call => ({
  request(bytes, { zone, namespace }) {
    const asked = message.decode(bytes);
    const { taskQueue, stickyTaskQueue, workerHeartbeat } = asked;
    const queue = typeof taskQueue === 'string' ? taskQueue : taskQueue?.name;
    const named = [queue, stickyTaskQueue, ...[workerHeartbeat ?? []].flat().map((one) => one.taskQueue)];
    const queues = named.filter((name) => Boolean(name));
    const isItsOwn = queues.every((name) => name === zoneQueue(zone)) && (!mustName || queues.length > 0);
    return asked.namespace === namespace && isItsOwn ? bytes : undefined;
  },
});

/** The first field of every message that bears a task token. Of a field that is there twice the last counts. */
const withToken = (bytes: Buffer, taskToken: Uint8Array): Buffer =>
  Buffer.concat([bytes, service.PollActivityTaskQueueResponse.encode({ taskToken }).finish()]);

const sealOf = (token: Uint8Array, { zone, secret }: Caller): Buffer =>
  createHmac('sha256', secret).update(`${zone}\n`).update(token).digest();
const SEAL_BYTES = 32;

/** An answer to a task that the caller was given. */
const toItsTask = (message: {
  decode(bytes: Uint8Array): { readonly namespace?: string | null; readonly taskToken?: Uint8Array | null };
}): Call => ({
  request(bytes, caller) {
    const { namespace, taskToken } = message.decode(bytes);
    const sealed = Buffer.from(taskToken ?? []);
    const [seal, token] = [sealed.subarray(0, SEAL_BYTES), sealed.subarray(SEAL_BYTES)];
    const isGiven =
      seal.length === SEAL_BYTES &&
      caller.accepted.some((secret) => timingSafeEqual(seal, sealOf(token, { ...caller, secret })));
    return isGiven && namespace === caller.namespace ? withToken(bytes, token) : undefined;
  },
});

const poll: Call = {
  ...ofItsQueue(service.PollActivityTaskQueueRequest, true),
  response(bytes, caller) {
    const { taskToken } = service.PollActivityTaskQueueResponse.decode(bytes);
    if (taskToken.length === 0) return bytes;
    return withToken(bytes, Buffer.concat([sealOf(taskToken, caller), taskToken]));
  },
};

/** By their names in `temporal.api.workflowservice.v1.WorkflowService`; there are no others here. */
export const CALLS: Readonly<Record<string, Call>> = {
  GetSystemInfo: { request: (bytes) => bytes },
  DescribeNamespace: ofItsQueue(service.DescribeNamespaceRequest),
  PollActivityTaskQueue: poll,
  RecordActivityTaskHeartbeat: toItsTask(service.RecordActivityTaskHeartbeatRequest),
  RespondActivityTaskCompleted: toItsTask(service.RespondActivityTaskCompletedRequest),
  RespondActivityTaskFailed: toItsTask(service.RespondActivityTaskFailedRequest),
  RespondActivityTaskCanceled: toItsTask(service.RespondActivityTaskCanceledRequest),
  RecordWorkerHeartbeat: ofItsQueue(service.RecordWorkerHeartbeatRequest),
  ShutdownWorker: ofItsQueue(service.ShutdownWorkerRequest),
};
