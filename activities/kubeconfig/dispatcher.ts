/** Sends requests to the API server of a kubeconfig, with credentials that are renewed when they expire. */
import { isIP } from 'node:net';
import * as undici from 'undici';
import { HEADERS_TIMEOUT_MS } from '../cloud/kubernetes/client.ts';
import { caOf, obtainCredentials, type Credentials } from './credentials.ts';
import type { Kubeconfig } from './files.ts';
import { proxyFor } from '../../domain/network/proxy.ts';
import { dispatcherThrough } from '../../connections/dispatchers.ts';

export class KubeconfigDispatcher extends undici.Dispatcher {
  readonly #kubeconfig: Kubeconfig;
  readonly #usesProxyVariables: boolean;
  #credentials: Promise<Credentials> | undefined;
  #staleAt = 0;
  #pool: { readonly cert: string | undefined; readonly agent: undici.Dispatcher } | undefined;

  /** @param usesProxyVariables whether `HTTPS_PROXY` and `NO_PROXY` apply, as they do for kubectl */
  constructor(kubeconfig: Kubeconfig, usesProxyVariables: boolean) {
    super();
    this.#kubeconfig = kubeconfig;
    this.#usesProxyVariables = usesProxyVariables;
  }

  /** Concurrent requests share one run of a plugin. */
  credentials(): Promise<Credentials> {
    if (this.#credentials !== undefined && Date.now() < this.#staleAt) return this.#credentials;
    this.#staleAt = Infinity;
    this.#credentials = obtainCredentials(this.#kubeconfig);
    this.#credentials.then(
      ({ staleAt }) => (this.#staleAt = staleAt),
      () => (this.#staleAt = 0),
    );
    return this.#credentials;
  }

  /** Call it after the API server has rejected the credentials. */
  forgetCredentials(): void {
    this.#staleAt = 0;
  }

  override dispatch(
    options: undici.Dispatcher.DispatchOptions,
    handler: undici.Dispatcher.DispatchHandler,
  ): boolean {
    const { server, user } = this.#kubeconfig;
    this.credentials()
      .then((credentials) => {
        const headers = {
          ...(options.headers as Record<string, string>),
          ...(credentials.token && { authorization: `Bearer ${credentials.token}` }),
          ...(user.as && { 'impersonate-user': user.as }),
          ...(user['as-groups'] && { 'impersonate-group': user['as-groups'] }),
        };
        // A proxy such as Rancher serves each cluster below a path.
        const path = server.pathname.replace(/\/$/, '') + options.path;
        this.#agentFor(credentials).dispatch({ ...options, path, headers }, handler);
      })
      .catch((error: Error) => handler.onResponseError?.(null as never, error));
    return true;
  }

  #agentFor({ cert, key }: Credentials): undici.Dispatcher {
    if (this.#pool !== undefined && this.#pool.cert === cert) return this.#pool.agent;
    void this.#pool?.agent.close();
    const { cluster, server } = this.#kubeconfig;
    const ca = caOf(cluster);
    const servername = cluster['tls-server-name'];
    const tls = {
      ...(ca && { ca }),
      ...(cert && key && { cert, key }),
      ...(servername && !isIP(servername) && { servername }),
      ...(cluster['insecure-skip-tls-verify'] && { rejectUnauthorized: false }),
    };
    const proxy =
      cluster['proxy-url'] || (this.#usesProxyVariables ? proxyFor(server, process.env) : undefined);
    const agent = dispatcherThrough(undici, proxy, { tls, headersTimeout: HEADERS_TIMEOUT_MS });
    this.#pool = { cert, agent };
    return this.#pool.agent;
  }

  async closeConnections(): Promise<void> {
    await this.#pool?.agent.destroy();
  }
}
