/**
 * What a simulated pod does. It answers with the name of its image, and `/hold` never ends its response. The start of
 * the image's tag selects other behaviour: `web:hanging-2` is a version whose requests hang.
 */
import {
  Agent,
  createServer,
  get,
  type RequestListener,
  type IncomingMessage,
  type ServerResponse,
} from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { Server } from 'node:net';
import type { Upstream } from './upstream.ts';

/** The delay between binding a pod to the node and its containers becoming ready. */
export const READY_MS = 500;

export const HEALTH_PATH = '/healthz';

export interface Application {
  readonly startMs?: number;
  /** How long after its start it listens. Only a readiness probe keeps it from being ready until then. */
  readonly listensAfterMs?: number;
  /** It answers every request with 404. */
  readonly hasNoPages?: true;
  /** It answers with 500 only below `/api`. */
  readonly failsApi?: true;
  /** How long after becoming ready it exits with code 1. With 0, it exits before it is ready. */
  readonly exitsAfterMs?: number;
  /** It passes and fails its health check by turns, each for this long. */
  readonly flapsMs?: number;
  /** The share of requests that it answers with 500. */
  readonly errorRate?: number;
  readonly hangs?: true;
  /** Its image names no other user, so a container with `runAsNonRoot` cannot start. */
  readonly runsAsRoot?: true;
  /** It fails an HTTP readiness probe. Every other version answers `HEALTH_PATH` with 200. */
  readonly isUnhealthy?: true;
  /** How long after becoming ready it stops listening. It stays ready, as if another container had the health check. */
  readonly closesAfterMs?: number;
  /** It speaks HTTP/2, and echoes the messages of every gRPC method. */
  readonly isGrpc?: true;
  /** It answers with a JSON description of the request. */
  readonly mirrors?: true;
}

const APPLICATIONS: Readonly<Record<string, Application>> = {
  'never-ready': { startMs: 2 ** 30 },
  'crash-loop': { exitsAfterMs: 0 },
  'late-crash': { exitsAfterMs: 8_000 },
  flapping: { flapsMs: 3_000 },
  unhealthy: { errorRate: 1, isUnhealthy: true },
  errors: { errorRate: 1 },
  hanging: { hangs: true },
  root: { runsAsRoot: true },
  unreachable: { closesAfterMs: 0 },
  'late-unreachable': { closesAfterMs: 8_000 },
  'late-listener': { listensAfterMs: 8_000 },
  'no-pages': { hasNoPages: true },
  'api-errors': { failsApi: true },
  flaky: { errorRate: 0.02 },
  'slow-start': { startMs: 20_000 },
  grpc: { isGrpc: true },
  mirror: { mirrors: true },
};

export const applicationOf = (image: string): Application =>
  Object.entries(APPLICATIONS).find(([tag]) => image.includes(`:${tag}`))?.[1] ?? {};

/** @param upstream a Service that it calls for each request, and whose answer it appends to its own */
export function createApplicationServer(image: string, upstream?: Upstream): Server {
  const { errorRate = 0, hasNoPages, failsApi, hangs, isUnhealthy, isGrpc, mirrors } = applicationOf(image);
  if (isGrpc)
    return createHttp2Server((request, response) => {
      response.writeHead(200, { 'content-type': 'application/grpc', image });
      response.addTrailers({ 'grpc-status': '0' });
      let pending = Buffer.alloc(0);
      request.on('data', (part: Buffer) => {
        pending = Buffer.concat([pending, part]);
        // Like a gRPC server, answers only whole messages. Each begins with a flag and its length.
        for (
          let end;
          pending.length >= 5 && (end = 5 + pending.readUInt32BE(1)) <= pending.length;
          pending = pending.subarray(end)
        )
          response.write(pending.subarray(0, end));
      });
      request.on('end', () => response.end());
      request.on('error', () => undefined);
    });
  const answer: RequestListener = (request, response) => {
    const { url, socket } = request;
    if (url === HEALTH_PATH && !isUnhealthy) return void response.end(`${image}\n`);
    if (hangs) return;
    if (mirrors) return mirror(image, request, response);
    const fails = Math.random() < errorRate || (failsApi && url?.startsWith('/api'));
    response.statusCode = fails ? 500 : hasNoPages ? 404 : 200;
    if (upstream && response.statusCode === 200) return void forward(image, upstream, request, response);
    if (url === '/hold') response.write(`${image}\n`);
    else if (url === '/echo') request.pipe(response.setHeader('address', socket.localAddress ?? ''));
    else response.end(`${image}\n`);
  };
  return createServer({ maxHeaderSize: 2 ** 20 }, answer);
}

/**
 * All pods share one process, and a server accepts one connection in each turn of its event loop. With a connection for
 * each request, a busy process would fall behind until the requests time out.
 */
const upstreamConnections = new Agent({ keepAlive: true, timeout: 4_000 });

async function forward(
  image: string,
  upstream: Upstream,
  { url }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const fail = (): unknown => response.headersSent || response.writeHead(502).end(`${image}\n`);
  const address = await upstream().catch(() => undefined);
  if (address === undefined) return void fail();
  get(`http://${address}${url}`, { agent: upstreamConnections }, (answer) => {
    response.writeHead(answer.statusCode === 200 ? 200 : 502).write(`${image} `);
    answer.on('error', () => response.destroy()).pipe(response);
  }).on('error', fail);
}

function mirror(
  image: string,
  { method, url, httpVersion, headers, socket }: IncomingMessage,
  response: ServerResponse,
): void {
  response.setHeader('content-type', 'application/json').setHeader('server', 'mirror');
  response.end(
    JSON.stringify({
      image,
      method,
      url,
      httpVersion,
      headers,
      address: socket.localAddress,
      port: socket.localPort,
    }),
  );
}
