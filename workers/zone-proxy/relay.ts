/** What the zone proxy's two listeners share: serving gRPC methods as bytes, and passing calls on to Temporal. */
import {
  Metadata,
  type Server,
  type ServerUnaryCall,
  type ServiceError,
  type handleUnaryCall,
} from '@grpc/grpc-js';
import protos from '@temporalio/proto';
import type { TemporalConnectionPool } from './upstream.ts';

export const WORKFLOW_SERVICE = '/temporal.api.workflowservice.v1.WorkflowService/';

export type IncomingCall = ServerUnaryCall<Buffer, Buffer>;
export type Sender = (method: string, request: Buffer) => Promise<Buffer>;

export interface Upstream {
  readonly temporal: TemporalConnectionPool;
  readonly namespace: string;
  readonly formerNamespaces?: readonly string[] | undefined;
  readonly apiKey?: string | undefined;
}

interface RequestType {
  decode(bytes: Uint8Array): { readonly namespace?: string };
  encode(message: { readonly namespace: string }): { finish(): Uint8Array };
}

const { workflowservice, operatorservice } = protos.temporal.api;
const REQUEST_TYPES = { ...operatorservice.v1, ...workflowservice.v1 } as unknown as Partial<
  Record<string, RequestType>
>;

/** Replaces a former name of the namespace, before the request is checked. In protobuf, a field's last occurrence wins. */
export function withPresentNamespace(
  method: string,
  bytes: Buffer,
  { namespace, formerNamespaces = [] }: Upstream,
): Buffer {
  const type = REQUEST_TYPES[`${method}Request`];
  if (type === undefined || formerNamespaces.length === 0) return bytes;
  try {
    const isFormer = formerNamespaces.includes(type.decode(bytes).namespace ?? '');
    return isFormer ? Buffer.concat([bytes, type.encode({ namespace }).finish()]) : bytes;
  } catch {
    // The check refuses a malformed request.
    return bytes;
  }
}

/** The request headers that are forwarded to Temporal. All others are dropped. */
const FORWARDED_HEADERS = [
  'client-name',
  'client-version',
  'supported-server-versions',
  'supported-features',
];

const passThrough = (bytes: Buffer): Buffer => bytes;

export function serveMethod(
  server: Server,
  path: string,
  respond: (call: IncomingCall) => Promise<Buffer>,
): void {
  const handle: handleUnaryCall<Buffer, Buffer> = (call, answer) =>
    void respond(call).then(
      (response) => answer(null, response),
      (error: ServiceError) => answer(error),
    );
  server.register(path, handle, passThrough, passThrough, 'unary');
}

/** Returns a function that calls Temporal on behalf of an incoming call. */
export const senderFor =
  (call: IncomingCall, upstream: Upstream, service: string = WORKFLOW_SERVICE): Sender =>
  (method, request) =>
    upstream.temporal.use(
      (client) =>
        new Promise((resolve, reject) => {
          const metadata = metadataOf(call, upstream);
          // With an API key, Temporal Cloud refuses this call if it names a namespace.
          if (method === 'GetSystemInfo') metadata.remove('temporal-namespace');
          const options = { deadline: call.getDeadline() };
          const passed = client.makeUnaryRequest(
            ...([service + method, passThrough, passThrough, request, metadata, options] as const),
            (error: ServiceError | null, bytes?: Buffer) =>
              error ? reject(error) : resolve(bytes ?? Buffer.alloc(0)),
          );
          // A task delivered to a poll that its border has cancelled would be lost until timeout.
          call.on('cancelled', () => passed.cancel());
        }),
    );

function metadataOf({ metadata }: IncomingCall, { namespace, apiKey }: Upstream): Metadata {
  const passed = new Metadata();
  for (const key of FORWARDED_HEADERS) for (const value of metadata.get(key)) passed.add(key, value);
  passed.set('temporal-namespace', namespace);
  if (apiKey !== undefined) passed.set('authorization', `Bearer ${apiKey}`);
  return passed;
}
