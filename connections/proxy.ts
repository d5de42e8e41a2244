/** Applies the proxy rules of domain/network/proxy.ts to each HTTP library. Has no effect without proxy variables. */
import { Agent as HttpAgent, type ClientRequest } from 'node:http';
import { Agent as HttpsAgent, type AgentOptions } from 'node:https';
import { createRequire } from 'node:module';
import { Agent as BaseAgent, type AgentConnectOpts } from 'agent-base';
import type { Dispatcher } from 'undici';
import { hasProxy, proxyFor } from '../domain/network/proxy.ts';

/** Loaded on first use: most commands run without a proxy, and it would slow their start. */
const undici = () => createRequire(import.meta.url)('undici') as typeof import('undici');

let dispatcher: Dispatcher | undefined;

/** A dispatcher for undici and WebSockets. It picks the proxy per origin, so redirects are handled correctly. */
export function proxyDispatcher(): Dispatcher | undefined {
  if (!hasProxy(process.env)) return undefined;
  const { Agent, Pool, ProxyAgent } = undici();
  return (dispatcher ??= new Agent({
    factory(origin, options) {
      const uri = proxyFor(origin, process.env);
      return uri === undefined ? new Pool(origin, options) : new ProxyAgent(uri);
    },
  }));
}

/** A proxy-aware `fetch` for servers outside a zone. */
export function outboundFetch(url: string | URL, init: RequestInit = {}): Promise<Response> {
  const through = proxyDispatcher();
  if (through === undefined) return fetch(url, init);
  // Node's built-in fetch has another version of undici, and does not accept this one's dispatchers.
  return (undici().fetch as unknown as typeof fetch)(url, { ...init, dispatcher: through as never });
}

/** An agent for `node:http` and `node:https` that sends each request either directly or through the proxy. */
export class OutboundAgent extends BaseAgent {
  readonly #options: AgentOptions;
  readonly #agents = new Map<string, Promise<HttpAgent>>();

  /** @param options passed to the underlying agents */
  constructor(options: AgentOptions = {}) {
    // The base class adds these to each request, which is how TLS options reach the server behind a tunnel.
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
    // Large S3 uploads send "Expect: 100-continue", and the agent for plain HTTP would send their headers twice.
    const tunnels = secureEndpoint || request.hasHeader('expect');
    const key = `${scheme} ${tunnels} ${proxy}`;
    const agent = this.#agents.get(key) ?? this.#create(secureEndpoint, tunnels, proxy);
    this.#agents.set(key, agent);
    return agent;
  }

  async #create(isSecure: boolean, tunnels: boolean, proxy: string | undefined): Promise<HttpAgent> {
    if (proxy === undefined) return new (isSecure ? HttpsAgent : HttpAgent)(this.#options);
    if (tunnels) return new (await import('https-proxy-agent')).HttpsProxyAgent(proxy, this.#options);
    // On a reused connection this agent would leave the host out of the request line.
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
  /** The SDK passes this to the clients with which it gets credentials from IAM Identity Center. */
  readonly clientConfig?: Pick<AwsProxySettings, 'requestHandler'>;
}

/** The SDK's default socket limit. */
const AWS_SOCKETS = 50;

/** Proxy settings for an AWS SDK client. The SDK always contacts the instance metadata service directly. */
export function awsProxySettings(): AwsProxySettings {
  if (!hasProxy(process.env)) return {};
  const handler = () => {
    const agent = new OutboundAgent({ maxSockets: AWS_SOCKETS });
    return { httpAgent: agent, httpsAgent: agent };
  };
  // Two agents, because the SDK destroys its client for credentials after use.
  return { requestHandler: handler(), clientConfig: { requestHandler: handler() } };
}
