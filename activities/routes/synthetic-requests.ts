/** The border's own GET requests along a route. They carry no credentials, and `SYNTHETIC_USER_AGENT` identifies them. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { get as getHttp, type IncomingMessage } from 'node:http';
import { get as getHttps } from 'node:https';
import { finished } from 'node:stream/promises';
import pMap from 'p-map';
import { ANY_HOST, type IngressPolicy } from '../../domain/discovery/ingress-table.ts';
import { NotYet } from '../../domain/errors.ts';
import { routesByKey } from '../../domain/ingress/routes.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import {
  NO_RESPONSE,
  SYNTHETIC_USER_AGENT,
  type Answers,
  type GuardedRoute,
} from '../../domain/services/health/route-guard.ts';
import type { IngressState } from '../ingress/state.ts';
import type { ServicesAccess } from '../service/access.ts';
import { ipAddressOf } from '../../connections/tls-server-name.ts';

/** The least and the most requests of a round. It ends early at a failure. */
export const ROUND_SIZES = { baseline: [3, 10], first: [1, 10], single: [1, 1] } as const;
/** A round of a slow route has fewer requests. */
const ROUND_MS = 1_000;
const TIMEOUT_MS = 5_000;
/** How long a body may take before the connection is closed. The status has decided by then. */
const BODY_MS = 100;
const MAX_REDIRECTS = 3;

const CONCURRENT_ROUTES = { concurrency: 8 };
/** An attempt of an activity begins no round after this time. */
const ATTEMPT_MS = 15_000;
const ROUTER_DELAY_MS = 1_000;

const ROUTER_PORTS = { httpPort: 80, httpsPort: 443 };

interface Target {
  readonly url: URL;
  /** Set if the router would refuse the border, as it does behind a sign-in or a list of source ranges. */
  readonly pods?: { readonly addresses: readonly string[]; readonly usesTls: boolean } | undefined;
}

function targetOf(
  { to }: Pick<GuardedRoute, 'to'>,
  { table, definitions, endpointsOf, instancesOf }: IngressState,
): Target | undefined {
  if ('service' in to) {
    const { signIn, scheme, proxy } = definitions.get(to.service) ?? {};
    const pods = { addresses: instancesOf(to.service), usesTls: scheme === 'https' };
    // The router picks the service by the first label.
    return {
      url: new URL(`http://${to.service}.zone.local/`),
      pods: signIn && !proxy?.http2 ? pods : undefined,
    };
  }
  const route = routesByKey(table).get(to.key);
  const backend = table.backends.get(route?.backend ?? '');
  if (route === undefined || backend === undefined) return undefined;
  const host =
    route.host === ANY_HOST
      ? `${SYNTHETIC_USER_AGENT}.invalid`
      : route.host.replace('*', SYNTHETIC_USER_AGENT);
  const path = route.match === 'prefix' ? route.path.replace(/(.)\/$/, '$1') : route.path;
  const { allowedSources, tls = false, http2, rewrite } = backend.policy;
  const pods = allowedSources && !http2 ? { addresses: endpointsOf(backend), usesTls: tls } : undefined;
  const encoded = path.split('/').map(encodeURIComponent).join('/');
  return { url: new URL(`http://${host}${pods && rewrite ? rewritten(encoded, rewrite) : encoded}`), pods };
}

/** The path that the router would send to the pods. */
function rewritten(path: string, { to, segments }: NonNullable<IngressPolicy['rewrite']>): string {
  const rest = segments === undefined ? [] : path.split('/').slice(1 + segments);
  return rest.length === 0 ? to : [to.replace(/\/$/, ''), ...rest].join('/');
}

/** Runs `body` for as many routes as one attempt of an activity has time for. */
export async function forSomeRoutes<Route>(
  routes: readonly Route[],
  body: (route: Route) => Promise<void>,
): Promise<void> {
  const end = performance.now() + ATTEMPT_MS;
  await pMap(routes, (route) => (performance.now() < end ? body(route) : undefined), CONCURRENT_ROUTES);
}

export class SyntheticRequests {
  readonly #ports: typeof ROUTER_PORTS;
  readonly #state: IngressState;
  readonly #signal: AbortSignal;

  constructor({ router = ROUTER_PORTS }: ServicesAccess, state: IngressState, signal: AbortSignal) {
    this.#ports = router;
    this.#state = state;
    this.#signal = signal;
  }

  /**
   * Sends some requests, one after the other, so that the router hands them to different pods.
   *
   * @param usualMs how long the route took before the release
   * @throws {NotYet} if this border's router is not running, which says nothing about the route
   */
  async round(
    route: Pick<GuardedRoute, 'to'>,
    size: keyof typeof ROUND_SIZES,
    usualMs = 0,
  ): Promise<Answers> {
    const target = targetOf(route, this.#state);
    const end = performance.now() + ROUND_MS;
    let answers: Answers = { requests: 0, failed: 0, slowestMs: 0 };
    const [least, most] = ROUND_SIZES[size];
    const goesOn = ({ requests, failure }: Answers): boolean =>
      requests < least
        ? failure !== NO_RESPONSE
        : requests < most && failure === undefined && performance.now() < end;
    while (goesOn(answers)) {
      const began = performance.now();
      const { requests, failed, slowestMs } = answers;
      const outcome = await this.#outcomeOf(target, Math.max(TIMEOUT_MS, 3 * usualMs));
      answers =
        typeof outcome === 'number'
          ? {
              ...answers,
              status: outcome,
              slowestMs: Math.max(slowestMs, Math.ceil(performance.now() - began)),
            }
          : { ...answers, failure: outcome, failed: failed + 1 };
      answers = { ...answers, requests: requests + 1 };
    }
    return answers;
  }

  /** Returns the status, or what has failed. */
  async #outcomeOf(target: Target | undefined, timeoutMs: number): Promise<number | string> {
    if (target === undefined) return 'no route';
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(timeoutMs)]);
    try {
      const status = await this.#follow(target, signal, MAX_REDIRECTS);
      return status >= 500 ? `HTTP ${status}` : status;
    } catch (error) {
      this.#signal.throwIfAborted();
      const { code = NO_RESPONSE } = error as NodeJS.ErrnoException;
      if (code === 'ECONNREFUSED' && !target.pods)
        throw new NotYet('waiting for the HAProxy router of this border to listen', ROUTER_DELAY_MS);
      return signal.aborted ? NO_RESPONSE : code;
    }
  }

  /** Follows only redirects within the host, and always connects to the router or the route's pods. */
  async #follow(target: Target, signal: AbortSignal, redirects: number): Promise<number> {
    const { statusCode: status = 0, headers } = await this.#get(target, signal);
    const url = headers.location === undefined ? null : URL.parse(headers.location, target.url.href);
    if (status < 300 || status >= 400 || redirects === 0 || url?.host !== target.url.host) return status;
    const next = this.#follow({ ...target, url }, signal, redirects - 1);
    // The HTTPS of a host can end at a CDN, in which case the router has no certificate for it.
    const mayLackHttps = url.protocol !== target.url.protocol && !target.pods;
    return next.catch((error: unknown) => {
      if (!mayLackHttps || signal.aborted) throw error;
      return status;
    });
  }

  async #get({ url, pods }: Target, signal: AbortSignal): Promise<IncomingMessage> {
    const isHttps = url.protocol === 'https:';
    const pod = pods?.addresses[randomInt(Math.max(1, pods.addresses.length))];
    if (pods && pod === undefined) throw Object.assign(new Error('The route has no pod'), { code: 'no pod' });
    const { httpPort, httpsPort } = this.#ports;
    const request = ((pods?.usesTls ?? isHttps) ? getHttps : getHttp)({
      ...(pod ? splitHostPort(pod) : { host: '127.0.0.1', port: isHttps ? httpsPort : httpPort }),
      path: url.pathname + url.search,
      headers: {
        host: url.host,
        accept: '*/*',
        'user-agent': SYNTHETIC_USER_AGENT,
        'x-forwarded-proto': isHttps ? 'https' : 'http',
      },
      servername: ipAddressOf(url.hostname) === undefined ? url.host : '',
      // The request carries nothing to protect, and a certificate is not the release's to change.
      rejectUnauthorized: false,
      maxHeaderSize: 2 ** 17,
      agent: false,
      signal,
    });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    request.on('error', () => undefined);
    await finished(response.resume(), { signal: AbortSignal.timeout(BODY_MS) }).catch(() => undefined);
    request.destroy();
    return response;
  }
}
