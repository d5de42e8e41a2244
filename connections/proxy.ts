/** Applies the proxy rules of domain/network/proxy.ts to each HTTP library. Has no effect without proxy variables. */
import { Agent as HttpAgent, type ClientRequest } from 'node:http';
import { Agent as HttpsAgent, type AgentOptions } from 'node:https';
import { createRequire } from 'node:module';
import { readFileSync } from 'node:fs';
import { getCACertificates } from 'node:tls';
import { Agent as BaseAgent, type AgentConnectOpts } from 'agent-base';
import type { Dispatcher } from 'undici';
import { hasProxy, proxyFor } from '../domain/network/proxy.ts';
import { ClientError } from './errors.ts';
import { dispatcherByOrigin } from './dispatchers.ts';

/** Loads undici on first use, because most commands run without a proxy and loading it would slow their start. */
const undici = () => createRequire(import.meta.url)('undici') as typeof import('undici');

let dispatcher: Dispatcher | undefined;

/** A dispatcher for undici and WebSockets. */
export function proxyDispatcher(): Dispatcher | undefined {
  if (!hasProxy(process.env)) return undefined;
  return (dispatcher ??= dispatcherByOrigin(undici(), process.env));
}

/** A proxy-aware `fetch` for servers outside a zone. */
export function outboundFetch(url: string | URL, init: RequestInit = {}): Promise<Response> {
  const through = proxyDispatcher();
  if (through === undefined) return fetch(url, init);
  // Use the undici package's fetch: Node's built-in one bundles another version, which rejects this dispatcher.
  return (undici().fetch as unknown as typeof fetch)(url, { ...init, dispatcher: through as never });
}

/** An agent for `node:http` and `node:https` that sends each request either directly or through the proxy. */
export class OutboundAgent extends BaseAgent {
  readonly #options: AgentOptions;
  readonly #agents = new Map<string, Promise<HttpAgent>>();

  /** @param options passed to the underlying agents */
  constructor(options: AgentOptions = {}) {
    // The base class adds these options to each request, which is how TLS options reach a server behind a proxy tunnel.
    super(options);
    this.#options = { keepAlive: true, ...options };
  }

  connect(request: ClientRequest, options: AgentConnectOpts): Promise<HttpAgent> {
    const { secureEndpoint, host = 'localhost', port } = options;
    const scheme = secureEndpoint ? 'https' : 'http';
    const proxy = proxyFor(
      `${scheme}://${/^[^[].*:|^:/.test(host) ? `[${host}]` : host}:${port}`,
      process.env,
    );
    // Tunnel "Expect: 100-continue" requests (large S3 uploads): the plain HTTP proxy agent would send their headers twice.
    const tunnels = secureEndpoint || request.hasHeader('expect');
    const key = `${scheme} ${tunnels} ${proxy}`;
    return this.#agents.getOrInsertComputed(key, () => this.#create(secureEndpoint, tunnels, proxy));
  }

  async #create(isSecure: boolean, tunnels: boolean, proxy: string | undefined): Promise<HttpAgent> {
    if (proxy === undefined) return new (isSecure ? HttpsAgent : HttpAgent)(this.#options);
    if (tunnels) return new (await import('https-proxy-agent')).HttpsProxyAgent(proxy, this.#options);
    // Keep-alive is off because, on a reused connection, HttpProxyAgent leaves the host out of the request line.
    return new (await import('http-proxy-agent')).HttpProxyAgent(proxy, {
      ...this.#options,
      keepAlive: false,
    });
  }

  override destroy(): void {
    for (const agent of this.#agents.values()) void agent.then((each) => each.destroy());
    super.destroy();
  }
}

export interface AwsProxySettings {
  readonly requestHandler?: { readonly httpAgent: HttpAgent; readonly httpsAgent: HttpAgent };
  /** Settings that the AWS SDK passes to its internal clients, which get credentials from IAM Identity Center. */
  readonly clientConfig?: Pick<AwsProxySettings, 'requestHandler'>;
}

/** The SDK's default socket limit. */
const AWS_SOCKETS = 50;

/**
 * Proxy and CA settings for an AWS SDK client. The SDK always contacts the instance metadata service directly.
 *
 * @param caFile a private CA to trust too
 * @throws {ClientError} if that file cannot be read
 */
export function awsProxySettings(
  caFile: string | undefined = process.env['AWS_CA_BUNDLE'] || undefined,
): AwsProxySettings {
  if (!hasProxy(process.env) && caFile === undefined) return {};
  const options = { maxSockets: AWS_SOCKETS, ...(caFile !== undefined && { ca: withPrivateCa(caFile) }) };
  const handler = () => {
    const agent = new OutboundAgent(options);
    return { httpAgent: agent, httpsAgent: agent };
  };
  // Use separate agents, because the SDK destroys its internal credentials client, and that client's agent, after use.
  return { requestHandler: handler(), clientConfig: { requestHandler: handler() } };
}

function withPrivateCa(file: string): string[] {
  try {
    const pem = readFileSync(file, 'utf8');
    if (!pem.includes('CERTIFICATE-----')) throw new Error('it has no certificate');
    return [...getCACertificates(), pem];
  } catch (cause) {
    throw new ClientError('usage', `Cannot use the CA file "${file}"`, {
      cause,
      expectation: 'certificates in PEM format',
    });
  }
}
