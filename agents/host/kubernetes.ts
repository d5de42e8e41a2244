import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { parse } from 'yaml';
import { z } from 'zod';

const kubeconfigSchema = z.object({
  clusters: z
    .array(z.object({ cluster: z.object({ server: z.url(), 'certificate-authority': z.string() }) }))
    .min(1),
  users: z
    .array(z.object({ user: z.object({ 'client-certificate': z.string(), 'client-key': z.string() }) }))
    .min(1),
});

const REQUEST_TIMEOUT_MS = 10_000;
/** A watch counts as dead after this long without data. The API server sends a bookmark at least every minute. */
const WATCH_IDLE_TIMEOUT_MS = 90_000;

/** Size of the connection pool. Patches of many pods queue for a connection instead of each doing a TLS handshake. */
const MAX_CONNECTIONS = 4;
/** Pooled connections are closed after this idle time, before the API server would close them. */
const IDLE_MS = 10_000;

type Credentials = Readonly<Record<'ca' | 'cert' | 'key', string>>;

interface Request {
  readonly signal: AbortSignal;
  readonly timeout: number;
  readonly body?: string;
  /** A long-running request, which gets its own connection. */
  readonly isLasting?: true;
}

/** An error response from the API server. */
export class ApiServerError extends Error {
  override readonly name = 'ApiRefusal';
  readonly status: number;

  constructor(action: string, status: number, body: string) {
    super(`Cannot ${action}: ${status} ${body.slice(0, 300)}`);
    this.status = status;
  }
}

/**
 * A minimal Kubernetes client for agents. The official client library would use more memory than the agent.
 */
export class KubernetesApi {
  readonly #kubeconfig: string;
  /** The kubeconfig as last read. Parsing YAML takes longer than sending a request. */
  #parsed: { readonly text: string; readonly config: z.output<typeof kubeconfigSchema> } | undefined;
  #pool: { readonly agent: Agent; readonly identity: string } | undefined;

  constructor(kubeconfig: string) {
    this.#kubeconfig = kubeconfig;
  }

  async get(path: string, signal: AbortSignal): Promise<unknown> {
    return JSON.parse(await readText(await this.#send('GET', path, { signal, timeout: REQUEST_TIMEOUT_MS })));
  }

  /** Sends a strategic merge patch, which merges lists of conditions by their type. */
  async patch(path: string, body: unknown, signal: AbortSignal): Promise<void> {
    const options = { signal, timeout: REQUEST_TIMEOUT_MS, body: JSON.stringify(body) };
    await readText(await this.#send('PATCH', path, options));
  }

  async create(path: string, body: unknown, signal: AbortSignal): Promise<void> {
    const options = { signal, timeout: REQUEST_TIMEOUT_MS, body: JSON.stringify(body) };
    await readText(await this.#send('POST', path, options));
  }

  /** @param body the `DeleteOptions` */
  async delete(path: string, body: unknown, signal: AbortSignal): Promise<void> {
    const options = { signal, timeout: REQUEST_TIMEOUT_MS, body: JSON.stringify(body) };
    await readText(await this.#send('DELETE', path, options));
  }

  /** Yields the events of a watch until the server ends it. */
  async *watch(path: string, signal: AbortSignal): AsyncGenerator<unknown> {
    const response = await this.#send('GET', path, {
      signal,
      timeout: WATCH_IDLE_TIMEOUT_MS,
      isLasting: true,
    });
    response.setEncoding('utf8');
    let rest = '';
    for await (const text of response as AsyncIterable<string>) {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) if (line !== '') yield JSON.parse(line);
    }
  }

  /** The connection pool for short requests. It is replaced when the certificate changes. */
  #connections(credentials: Credentials): Agent {
    const identity = Object.values(credentials).join('');
    if (this.#pool?.identity !== identity) {
      const options = { keepAlive: true, maxSockets: MAX_CONNECTIONS, timeout: IDLE_MS };
      this.#pool = { agent: new Agent({ ...credentials, ...options }), identity };
    }
    return this.#pool.agent;
  }

  /** Reads the API server's URL and the client credentials. Runs for each request, so renewal needs no restart. */
  #identity(): { readonly server: string; readonly credentials: Credentials } {
    const text = readFileSync(this.#kubeconfig, 'utf8');
    if (this.#parsed?.text !== text) this.#parsed = { text, config: kubeconfigSchema.parse(parse(text)) };
    const { clusters, users } = this.#parsed.config;
    const { server, 'certificate-authority': authority } = clusters[0]!.cluster;
    const { 'client-certificate': certificate, 'client-key': key } = users[0]!.user;
    const read = (path: string) => readFileSync(path, 'utf8');
    return { server, credentials: { ca: read(authority), cert: read(certificate), key: read(key) } };
  }

  #send(method: string, path: string, options: Request): Promise<IncomingMessage> {
    const { server, credentials } = this.#identity();
    const agent = options.isLasting ? new Agent(credentials) : this.#connections(credentials);
    const headers = {
      accept: 'application/json',
      ...(options.body === undefined
        ? {}
        : {
            'content-type':
              method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json',
            'content-length': Buffer.byteLength(options.body),
          }),
    };
    return new Promise((resolve, reject) => {
      const { signal, timeout } = options;
      const call = request(new URL(path, server), { method, headers, agent, signal, timeout }, (response) => {
        if (response.statusCode !== undefined && response.statusCode < 300) return resolve(response);
        readText(response).then(
          (text) => reject(new ApiServerError(`${method} ${path}`, response.statusCode ?? 0, text)),
          reject,
        );
      });
      call.on('timeout', () => call.destroy(new Error(`API server request timed out: ${method} ${path}`)));
      call.on('error', reject);
      call.end(options.body);
    });
  }
}
