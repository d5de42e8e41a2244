/** Parses the proxy's incoming requests and writes its responses and errors. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ParsedSignature } from '../iam/signature.ts';
import { route53ActionOf } from '../route53/actions.ts';
import type { LoggedCall } from './call-log.ts';
import { AwsError, type AwsResponse, type AwsCall, type CallerIdentity } from './call.ts';
import { ConnectionDroppedError } from './fault-injection.ts';
import { renderAwsError } from './errors.ts';
import { renderXml } from './xml.ts';

/** State of an in-flight request, filled in as it is handled. */
export interface RequestState {
  readonly id: string;
  /** For S3, it begins with the bucket even if the request names that in its host. */
  path: string;
  readonly query: URLSearchParams;
  readonly startedAt: number;
  service: string;
  action: string;
  status: number;
  code?: string;
  identity?: CallerIdentity;
  fault: string | undefined;
  parameters?: Readonly<Record<string, string>>;
}

export function parseAwsCall(
  state: RequestState,
  claim: ParsedSignature,
  request: IncomingMessage,
  body: Buffer,
): Omit<AwsCall, 'identity'> {
  const form = String(request.headers['content-type'] ?? '').startsWith('application/x-www-form-urlencoded');
  const params = form ? new URLSearchParams(body.toString()) : new URLSearchParams();
  const method = request.method ?? 'GET';
  const target = String(request.headers['x-amz-target'] ?? '')
    .split('.')
    .at(-1);
  const action =
    params.get('Action') ??
    (claim.service === 'route53' ? route53ActionOf(method, state.path) : undefined) ??
    (target || `${method} ${state.path}`);
  const { id, path, query } = state;
  const { service, region } = claim;
  // The emulator and CloudFormation need the proxy's own address, also for a request to one of AWS's host names.
  const headers = { ...request.headers, host: `${request.socket.localAddress}:${request.socket.localPort}` };
  return { id, service, region, action, method, path, query, headers, body, params };
}

export function sendResponse(answer: AwsResponse, call: Pick<AwsCall, 'id'>, response: ServerResponse): void {
  const { 'content-type': type, ...headers } = answer.headers;
  const body = answer.document === undefined ? answer.body : renderXml(answer.document);
  const contentType = answer.document === undefined ? type : 'text/xml;charset=UTF-8';
  const own = {
    'x-amzn-requestid': call.id,
    ...(contentType === undefined ? {} : { 'content-type': contentType }),
  };
  response.writeHead(answer.status, { ...headers, ...own }).end(body);
}

export function sendError(state: RequestState, error: unknown, response: ServerResponse): void {
  if (error instanceof ConnectionDroppedError) return;
  const awsError =
    error instanceof AwsError
      ? error
      : new AwsError('InternalError', `The sandbox's AWS API proxy failed: ${String(error)}`, 500);
  // A client disconnect is not a proxy error.
  if (!(error instanceof AwsError) && !response.destroyed) console.error(error);
  state.code = awsError.code;
  state.status = awsError.status;
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  const { status, headers, body } = renderAwsError(state.service, awsError, state.id);
  response.writeHead(status, headers).end(response.req.method === 'HEAD' ? undefined : body);
}

const MAX_BODY_BYTES = 64 * 1024 * 1024;

export async function readMessageBody(stream: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > MAX_BODY_BYTES)
      throw new AwsError('EntityTooLarge', `Request of over ${MAX_BODY_BYTES} bytes`, 400);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Builds the log entry for a finished request. */
export const toLogEntry = (state: RequestState): Omit<LoggedCall, 'sequence'> => ({
  at: new Date(state.startedAt).toISOString(),
  service: state.service,
  action: state.action,
  ms: Date.now() - state.startedAt,
  status: state.status,
  requestId: state.id,
  ...(state.service === 's3' ? { path: state.path } : {}),
  ...(state.code === undefined ? {} : { error: state.code }),
  ...(state.identity === undefined ? {} : { identity: state.identity.arn }),
  ...(state.fault === undefined ? {} : { fault: state.fault }),
  ...(state.parameters === undefined ? {} : { parameters: state.parameters }),
});
