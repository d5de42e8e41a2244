/**
 * The codec endpoint with which Temporal's UI and CLI read and write encrypted payloads.
 * https://docs.temporal.io/production-deployment/data-encryption
 */
import type { Payload, PayloadCodec } from '@temporalio/common';
import { createHash, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { z } from 'zod';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { isLoopbackAddress, parseHostPort } from '../domain/network/host-port.ts';

export const PASSWORD_VARIABLE = 'ZONEWRIGHT_CODEC_PASSWORD';
const MIN_PASSWORD_LENGTH = 16;
/** Temporal's limit for a history, 50 MB, in base64. */
const MAX_BODY_BYTES = 70_000_000;

export interface CodecServerOptions {
  readonly context: Pick<ZonewrightContext, 'name' | 'temporal'>;
  readonly codec: PayloadCodec;
  /** `host:port`. Port 0 picks any free port. */
  readonly listen: string;
  /** What clients must send as a bearer token, or as the password of basic authentication. */
  readonly password?: string | undefined;
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined;
  /** Allows HTTP on an address other than loopback, for use behind a proxy that terminates TLS. */
  readonly plaintext?: boolean | undefined;
}

/** @throws {ClientError} if the options would expose decrypted payloads, or the address cannot be used */
export async function serveCodec(options: CodecServerOptions): Promise<{ server: Server; url: string }> {
  const { listen, tls } = options;
  const { host, port } = parseHostPort(listen) ?? {};
  if (host === undefined)
    throw new ClientError('usage', `Cannot listen at "${listen}"`, {
      expectation: 'host:port, e.g. "127.0.0.1:8888"',
    });
  assertProtected(options);
  const listener = (request: IncomingMessage, response: ServerResponse): void =>
    void respond(request, response, options);
  const server = tls === undefined ? createServer(listener) : createTlsServer(tls, listener);
  server.listen(port, host);
  await once(server, 'listening').catch((cause: unknown) => {
    const expectation = 'an address of this machine and a free port; choose them with "--listen"';
    throw new ClientError('refused', `Cannot listen at "${listen}"`, { cause, expectation });
  });
  const scheme = tls === undefined ? 'http' : 'https';
  const bound = listen.replace(/\d+$/, String((server.address() as AddressInfo).port));
  return { server, url: `${scheme}://${bound}` };
}

function assertProtected({ listen, password, tls, plaintext }: CodecServerOptions): void {
  if (password !== undefined && password.length < MIN_PASSWORD_LENGTH)
    throw new ClientError('usage', `The password in ${PASSWORD_VARIABLE} is too short`, {
      expectation: `at least ${MIN_PASSWORD_LENGTH} characters`,
    });
  if (isLoopbackAddress(listen)) return;
  if (password === undefined)
    throw new ClientError('usage', `Cannot decrypt payloads at "${listen}" without authentication`, {
      expectation: `a loopback address, or a password in ${PASSWORD_VARIABLE} or ${PASSWORD_VARIABLE}_FILE`,
    });
  if (tls === undefined && plaintext !== true)
    throw new ClientError('usage', `Cannot decrypt payloads at "${listen}" without TLS`, {
      expectation: '"--cert-file" and "--key-file", or "--plaintext" behind a proxy that terminates TLS',
    });
}

class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  options: CodecServerOptions,
): Promise<void> {
  response.setHeader('cache-control', 'no-store').setHeader('x-content-type-options', 'nosniff');
  const text = { 'content-type': 'text/plain; charset=utf-8' };
  try {
    allowOrigin(request, response, options);
    // A browser sends no credentials with a preflight request.
    if (request.method === 'OPTIONS') return void response.writeHead(204).end();
    authenticate(request, options);
    // Opening this page once makes a browser ask for the password, which it then sends with the UI's requests.
    if (request.method === 'GET' && request.url === '/')
      return void response
        .writeHead(200, text)
        .end(`The codec server of context "${options.context.name}"\n`);
    const payloads = await transform(request, options);
    response.writeHead(200, { 'content-type': 'application/json' });
    response.end(JSON.stringify({ payloads: payloads.map(toJson) }));
  } catch (error) {
    const status = error instanceof HttpError ? error.status : error instanceof ClientError ? 400 : 500;
    if (status === 401) response.setHeader('www-authenticate', 'Basic realm="zonewright codec server"');
    response.writeHead(status, text).end(`${reasonOf(error)}\n`);
  }
}

/** Lets the context's Temporal UI call this server from a browser, and refuses every other site. */
function allowOrigin(
  { headers }: IncomingMessage,
  response: ServerResponse,
  { context }: CodecServerOptions,
): void {
  if (headers.origin === undefined) return;
  const { ui } = context.temporal;
  if (ui === undefined || headers.origin !== new URL(ui).origin)
    throw new HttpError(
      403,
      `Only the site in "temporal.ui" of context "${context.name}" may use this server`,
    );
  response.setHeader('access-control-allow-origin', headers.origin);
  response.setHeader('access-control-allow-credentials', 'true');
  response.setHeader('access-control-allow-methods', 'POST');
  response.setHeader(
    'access-control-allow-headers',
    'authorization, authorization-extras, content-type, x-namespace',
  );
  response.setHeader('access-control-allow-private-network', 'true');
}

function authenticate({ headers }: IncomingMessage, { password }: CodecServerOptions): void {
  if (password === undefined) {
    // Prevent DNS rebinding: another site could point its own host name at 127.0.0.1.
    if (isLoopbackAddress(headers.host ?? '')) return;
    throw new HttpError(403, 'Use 127.0.0.1 or localhost as the host name');
  }
  const [, scheme = '', value = ''] = /^(basic|bearer) +(.+)$/i.exec(headers.authorization ?? '') ?? [];
  const given =
    scheme.toLowerCase() === 'basic'
      ? Buffer.from(value, 'base64')
          .toString()
          .replace(/^[^:]*:/, '')
      : value;
  if (!timingSafeEqual(sha256(given), sha256(password)))
    throw new HttpError(401, 'Send the password as a bearer token, or with basic authentication');
}

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest();

async function transform(
  request: IncomingMessage,
  { context, codec }: CodecServerOptions,
): Promise<Payload[]> {
  const [, action] = /^\/(encode|decode)(?:\?|$)/.exec(request.url ?? '') ?? [];
  if (action === undefined) throw new HttpError(404, 'Expected the path /encode or /decode');
  if (request.method !== 'POST') throw new HttpError(405, 'Expected a POST request');
  const { namespace } = context.temporal;
  if ((request.headers['x-namespace'] || namespace) !== namespace)
    throw new HttpError(403, `This server has the keys of namespace "${namespace}" only`);
  const payloads = parsePayloads(await readBody(request));
  return action === 'encode' ? codec.encode(payloads) : codec.decode(payloads);
}

async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes <= MAX_BODY_BYTES) chunks.push(chunk);
  }
  if (bytes > MAX_BODY_BYTES) throw new HttpError(413, `Expected at most ${MAX_BODY_BYTES} bytes`);
  return Buffer.concat(chunks).toString();
}

const bytes = z.string().transform((text) => Buffer.from(text, 'base64'));
/** Temporal's `Payloads` message in protobuf's JSON form, which omits empty fields. */
const payloadsSchema = z.object({
  payloads: z
    .array(z.object({ metadata: z.record(z.string(), bytes).nullish(), data: bytes.nullish() }))
    .default([]),
});

function parsePayloads(body: string): Payload[] {
  try {
    const { payloads } = payloadsSchema.parse(JSON.parse(body));
    return payloads.map(({ metadata, data }) => ({ metadata: metadata ?? {}, data: data ?? null }));
  } catch {
    throw new HttpError(
      400,
      'Expected JSON such as {"payloads": [{"metadata": {"encoding": "…"}, "data": "…"}]}',
    );
  }
}

const base64 = (value: Uint8Array): string => Buffer.from(value).toString('base64');

const toJson = ({ metadata, data }: Payload): object => ({
  metadata: Object.fromEntries(Object.entries(metadata ?? {}).map(([name, value]) => [name, base64(value)])),
  ...(data?.length ? { data: base64(data) } : {}),
});
