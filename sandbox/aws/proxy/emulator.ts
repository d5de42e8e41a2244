/** Client for the AWS emulator (moto). Forwards clients' calls and sends the AWS API proxy's own requests. */
import { Agent, request } from 'undici';
import { retry } from '../../../connections/retry.ts';
import { AwsError, type AwsCall, type AwsResponse } from './call.ts';
import { errorCodeOf } from './errors.ts';
import { parseXml, type XmlObject } from './xml.ts';

const VERSIONS: Readonly<Record<string, string>> = {
  ec2: '2016-11-15',
  elasticloadbalancing: '2015-12-01',
  iam: '2010-05-08',
  sns: '2010-03-31',
  sts: '2011-06-15',
};

/** Headers that are not forwarded: hop-by-hop headers and those that the proxy sets itself. */
const DROPPED = new Set([
  'host',
  'connection',
  'content-length',
  'transfer-encoding',
  'expect',
  'authorization',
]);

export class Emulator {
  readonly #url: string;
  readonly #region: string;
  readonly #accountId: string;
  // No keep-alive: the emulator silently closes idle connections, so reusing them would lose requests.
  readonly #agent = new Agent({ pipelining: 0, connections: 8, headersTimeout: 60_000 });

  constructor(url: string, region: string, accountId: string) {
    this.#url = url;
    this.#region = region;
    this.#accountId = accountId;
  }

  /** Forwards a call unchanged. */
  async forward(call: AwsCall): Promise<AwsResponse> {
    const headers: Record<string, string> = {};
    for (const [name, value] of Object.entries(call.headers)) {
      if (!DROPPED.has(name) && value !== undefined) headers[name] = String(value);
    }
    const body = call.params.size > 0 ? call.params.toString() : call.body;
    const query = call.query.size > 0 ? `?${call.query.toString()}` : '';
    const region = call.service === 'kms' ? call.region : undefined;
    return this.#send(call.service, call.method, `${call.path}${query}`, headers, body, region);
  }

  /** Sends a query protocol request and returns the response fields. @throws {AwsError} the emulator's error */
  async query(
    service: string,
    action: string,
    params: Readonly<Record<string, string>> = {},
  ): Promise<XmlObject> {
    const body = new URLSearchParams({
      Action: action,
      Version: VERSIONS[service] ?? '',
      ...params,
    }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' };
    const response = await retryWhileUnreachable(() => this.#send(service, 'POST', '/', headers, body));
    const fields = response.document?.fields ?? {};
    const result = fields[`${action}Result`];
    return typeof result === 'object' ? (result as XmlObject) : fields;
  }

  ec2(action: string, params: Readonly<Record<string, string>> = {}): Promise<XmlObject> {
    return this.query('ec2', action, params);
  }

  /** Sends a request to KMS, which uses the JSON protocol. */
  async kms<T>(action: string, input: object = {}, region?: string): Promise<T> {
    const headers = {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `TrentService.${action}`,
    };
    const { body } = await this.#send('kms', 'POST', '/', headers, JSON.stringify(input), region);
    return JSON.parse(String(body)) as T;
  }

  /** Deletes all of the emulator's state. */
  async reset(): Promise<void> {
    await request(`${this.#url}/moto-api/reset`, { method: 'POST', dispatcher: this.#agent }).then(
      (response) => response.body.dump(),
    );
  }

  close(): Promise<void> {
    return this.#agent.destroy();
  }

  async #send(
    service: string,
    method: string,
    path: string,
    headers: Record<string, string>,
    body: string | Buffer,
    region = this.#region,
  ): Promise<AwsResponse> {
    const scope = `20260101/${region}/${service}/aws4_request`;
    // The emulator does not verify signatures, but reads the service and region from this header.
    const authorization = `AWS4-HMAC-SHA256 Credential=front/${scope}, SignedHeaders=host, Signature=0`;
    const response = await request(`${this.#url}${path}`, {
      method: method as 'POST',
      headers: { ...headers, authorization, 'x-moto-account-id': this.#accountId },
      body: method === 'GET' || method === 'HEAD' ? null : body,
      dispatcher: this.#agent,
      reset: true,
    });
    return parseResponse(
      response.statusCode,
      response.headers,
      Buffer.from(await response.body.arrayBuffer()),
    );
  }
}

/** How long the proxy retries its own requests while the emulator is unreachable. */
const RETRY_TIMEOUT_MS = 60_000;

/** Retries a request of the proxy on connection errors. Losing one could leave an instance stuck shutting down. */
const retryWhileUnreachable = (send: () => Promise<AwsResponse>): Promise<AwsResponse> =>
  retry(send, {
    giveUpMs: RETRY_TIMEOUT_MS,
    pauseMs: 200,
    isRetryable: (error) =>
      ['ECONNREFUSED', 'ECONNRESET', 'EPIPE'].includes((error as NodeJS.ErrnoException).code ?? ''),
  });

function parseResponse(
  status: number,
  headers: Readonly<Record<string, string | string[] | undefined>>,
  body: Buffer,
): AwsResponse {
  const type = String(headers['content-type'] ?? '');
  const text = body.toString();
  if (status >= 300) {
    const code = errorCodeOf(text);
    const message =
      /<Message>([^<]*)<\/Message>/.exec(text)?.[1] ?? /"[mM]essage"\s*:\s*"([^"]*)"/.exec(text)?.[1];
    throw new AwsError(code ?? 'InternalError', message ?? text.slice(0, 500), status);
  }
  const kept: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (name.startsWith('x-amz') || name === 'location' || name === 'content-type')
      kept[name] = String(value);
  }
  if (/^\s*<(\?xml|[A-Z])/.test(text) && !type.includes('json')) {
    return { status, headers: kept, document: parseXml(text) };
  }
  return { status, headers: kept, body };
}
