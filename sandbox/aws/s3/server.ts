/** Client for the S3 server behind the proxy. Re-signs requests with the server's key and streams them through. */
import { Agent, request, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import pLimit from 'p-limit';
import { formatAmzTime, sha256, computeSignature, UNSIGNED_PAYLOAD } from '../iam/signature.ts';

export interface S3Request {
  readonly method: string;
  /** URL-encoded path, as sent. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body?: Readable | Buffer;
}

/** Headers that are not forwarded: hop-by-hop headers and those that are set again when signing. */
const DROPPED = new Set([
  'host',
  'connection',
  'authorization',
  'expect',
  'keep-alive',
  'proxy-authorization',
  'te',
  'x-amz-date',
  'x-amz-security-token',
  'date',
  'accept-encoding',
  'user-agent',
  'amz-sdk-invocation-id',
  'amz-sdk-request',
  'x-amz-user-agent',
  'x-amz-expected-bucket-owner',
]);

const PRESIGNING = /^X-Amz-(Algorithm|Credential|Date|Expires|SignedHeaders|Signature|Security-Token)$/;

export class S3Server {
  readonly #url: URL;
  readonly #accessKeyId: string;
  readonly #secret: string;
  readonly #region: string;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 64 });
  /**
   * Runs deletions one at a time. The server removes a folder once it is empty, even while another deletion is moving a
   * key's previous version back into it. That deletion then fails and loses the key's other versions.
   */
  readonly #deletions = pLimit(1);

  constructor(url: string, accessKeyId: string, secret: string, region: string) {
    this.#url = new URL(url);
    this.#accessKeyId = accessKeyId;
    this.#secret = secret;
    this.#region = region;
  }

  /** Forwards a request. The caller must consume the response body. */
  send(incoming: S3Request): Promise<IncomingMessage> {
    const deletes = incoming.method === 'DELETE' || incoming.query.has('delete');
    return deletes ? this.#deletions(() => this.#forward(incoming)) : this.#forward(incoming);
  }

  async #forward(incoming: S3Request): Promise<IncomingMessage> {
    const { query, headers } = this.#signed(incoming);
    const search = [...query].map(([name, value]) => `${encode(name)}=${encode(value)}`).join('&');
    const outgoing = request({
      agent: this.#agent,
      host: this.#url.hostname,
      port: this.#url.port,
      method: incoming.method,
      path: search === '' ? incoming.path : `${incoming.path}?${search}`,
      headers,
    });
    const response = new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.once('response', resolve);
      outgoing.once('error', reject);
    });
    if (incoming.body === undefined || Buffer.isBuffer(incoming.body)) outgoing.end(incoming.body);
    // The server may respond before it has read the whole body. That response takes precedence over the broken pipe.
    else pipeline(incoming.body, outgoing).catch((error: Error) => outgoing.destroy(error));
    return response;
  }

  /** Forwards a request and buffers the response. */
  async sendBuffered(
    incoming: S3Request,
  ): Promise<{ status: number; headers: IncomingHttpHeaders; body: Buffer }> {
    const response = await this.send(incoming);
    return { status: response.statusCode ?? 502, headers: response.headers, body: await buffer(response) };
  }

  close(): void {
    this.#agent.destroy();
  }

  #signed(incoming: S3Request): { query: URLSearchParams; headers: Record<string, string> } {
    const { query, headers } = withoutPresigning(incoming);
    headers['host'] = this.#url.host;
    headers['x-amz-date'] = formatAmzTime(new Date());
    const payloadHash = headers['x-amz-content-sha256'] ?? bodyHash(incoming.body);
    headers['x-amz-content-sha256'] = payloadHash;
    const signedHeaders = Object.keys(headers)
      .filter((name) => name === 'host' || name === 'content-md5' || name.startsWith('x-amz-'))
      .sort();
    const time = headers['x-amz-date'];
    const scope = {
      accessKeyId: this.#accessKeyId,
      day: time.slice(0, 8),
      region: this.#region,
      service: 's3',
    };
    const claim = { ...scope, signedHeaders, time, signature: '' };
    const { method, path } = incoming;
    const signature = computeSignature(claim, { method, path, query, headers, payloadHash }, this.#secret);
    const credential = `${scope.accessKeyId}/${scope.day}/${scope.region}/s3/aws4_request`;
    const parts = [
      `Credential=${credential}`,
      `SignedHeaders=${signedHeaders.join(';')}`,
      `Signature=${signature}`,
    ];
    headers['authorization'] = `AWS4-HMAC-SHA256 ${parts.join(', ')}`;
    return { query, headers };
  }
}

/** Removes a presigned URL's signature, and moves its `x-amz-*` query parameters into headers for the S3 server. */
function withoutPresigning({ query, headers }: S3Request): {
  query: URLSearchParams;
  headers: Record<string, string>;
} {
  const presigned = query.has('X-Amz-Signature');
  const keptQuery = new URLSearchParams();
  const keptHeaders: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (!DROPPED.has(name) && value !== undefined) keptHeaders[name] = String(value);
  }
  for (const [name, value] of query) {
    if (presigned && PRESIGNING.test(name)) continue;
    if (presigned && /^x-amz-/i.test(name)) keptHeaders[name.toLowerCase()] = value;
    else keptQuery.append(name, value);
  }
  return { query: keptQuery, headers: keptHeaders };
}

const bodyHash = (body: Readable | Buffer | undefined): string =>
  Buffer.isBuffer(body) ? sha256(body) : body === undefined ? sha256('') : UNSIGNED_PAYLOAD;

const encode = (text: string): string =>
  encodeURIComponent(text).replaceAll(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
