/** undici's dispatchers, with or without an HTTP proxy. The caller passes the package, because the CLI loads it only on demand. */
import type { ConnectionOptions } from 'node:tls';
import type * as undici from 'undici';
import { proxyFor } from '../domain/network/proxy.ts';
import { proxyTlsOptions } from './tls-server-name.ts';

type Undici = Pick<typeof undici, 'Agent' | 'Pool' | 'ProxyAgent'>;
type Timeouts = Pick<undici.Client.Options, 'connectTimeout' | 'headersTimeout'>;

export interface DispatcherOptions extends Timeouts {
  /** For the connection to the server, not to the proxy. */
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername' | 'rejectUnauthorized'>;
}

/** Sends every request through one proxy, or directly if there is none. */
export const dispatcherThrough = (
  { Agent, ProxyAgent }: Undici,
  proxy: string | undefined,
  { tls = {}, ...timeouts }: DispatcherOptions,
): undici.Dispatcher =>
  proxy === undefined
    ? new Agent({ ...timeouts, connect: tls })
    : new ProxyAgent({ ...timeouts, uri: proxy, requestTls: tls, ...proxyTlsOptions(proxy) });

/** Applies the proxy variables to each origin, and so also to the target of a redirect. */
export const dispatcherByOrigin = (
  library: Undici,
  env: NodeJS.ProcessEnv,
  timeouts: Timeouts = {},
): undici.Dispatcher =>
  new library.Agent({
    ...timeouts,
    factory(origin, options) {
      const proxy = proxyFor(origin, env);
      return proxy === undefined
        ? new library.Pool(origin, options)
        : dispatcherThrough(library, proxy, timeouts);
    },
  });
