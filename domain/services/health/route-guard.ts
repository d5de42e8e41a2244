/** The rules of the route guard, which compares the requests of each route with the time before a release. */
import type { RequestCount, RouteCount } from '../../discovery/values.ts';
import type { ObjectRef } from '../../zone/kubernetes/initial-resources.ts';
import { errorRateProblem, formatErrorRate, rateOf, sumRequestCounts } from './error-rates.ts';

export const SYNTHETIC_USER_AGENT = 'zonewright-route-check';
/** On an Ingress, the value "false" turns the synthetic requests off. */
export const SYNTHETIC_REQUESTS_ANNOTATION = 'zonewright.dev/synthetic-requests';

/** A way in which clients reach an application, and that exists before and after its release. */
export interface GuardedRoute {
  /** For example `shop.example.com/api`. */
  readonly name: string;
  /** The `routeKey` of an Ingress's route, or the published service. */
  readonly to: { readonly key: string } | { readonly service: string };
  /** The routers' backends before and after the release. The routes that have the same first backend are counted together. */
  readonly backends: readonly string[];
  /** The application's service whose pods it leads to. */
  readonly service?: string;
  /** Set if the release changes the route's Service, port or annotations. */
  readonly isRerouted?: true;
  readonly getsNoSyntheticRequests?: true;
}

export interface JudgedRoute extends GuardedRoute {
  /** `strategy.error_threshold`. */
  readonly threshold: number;
}

/** A workload whose change can interrupt the requests, although its new version is good. */
export interface AnnouncedOutage {
  readonly label: string;
  readonly reason: string;
  /** Set if old pods stop before new ones are ready. */
  readonly stopsFirst?: true;
  /** How long the routes may still fail once its pods are ready. */
  readonly recoverySeconds: number;
  /** Set if its pods have no readiness probe. They are starting for as long as they refuse connections on all these ports. */
  readonly unprobed?: {
    readonly namespace: string;
    readonly selector: string;
    readonly ports: readonly number[];
  };
}

/** What a border finds when it plans a release. */
export interface PlannedGuard {
  readonly routes: readonly GuardedRoute[];
  readonly outages: readonly AnnouncedOutage[];
  /** A workload that the release scales to zero, although a Service selects it. */
  readonly stopped?: string;
  /** Set if the release changes what a Service or a NetworkPolicy lets through. */
  readonly changesNetwork?: true;
  /** The Ingresses and Services that the commit deletes, and on which a route may depend until then. */
  readonly withdrawn?: readonly ObjectRef[];
  /** The services whose Deployments the commit deletes, although a remaining Service selects their pods. */
  readonly withdrawnServices?: readonly string[];
}

/** What the synthetic requests of a route got. */
export interface Answers extends RequestCount {
  /** The status of the last response that was no failure. */
  readonly status?: number | undefined;
  /** The status or the error of the last failure. */
  readonly failure?: string | undefined;
  readonly slowestMs: number;
}

/** The time before a release. */
export interface Baseline {
  /** By `groupOf`: the clients' requests in the last minute, and in its last seconds. */
  readonly clients: Readonly<Record<string, { readonly earlier: RouteCount; readonly lately: RouteCount }>>;
  /** By the route's name. It lacks the routes that get no synthetic requests. */
  readonly answers: Readonly<Record<string, Answers>>;
}

export const publishedRoute = (service: string): GuardedRoute => ({
  name: `${service}.zone.local/`,
  to: { service },
  service,
  backends: [`service_${service}`],
});

export const groupOf = ({ backends }: GuardedRoute): string => backends[0] ?? '';

export const thresholdOf = (routes: readonly JudgedRoute[], group: string): number =>
  Math.max(...routes.filter((one) => groupOf(one) === group).map(({ threshold }) => threshold));

/** By how much the share of failures must have risen in the last seconds. */
const OUTAGE_RISE = 0.1;

/**
 * An outage that began seconds before the release is only a part of the clients' counts. If the synthetic requests have all
 * failed too, the routes are down, and the release is not to blame if they stay so.
 */
export function withRecentOutages({ clients, answers }: Baseline, routes: readonly GuardedRoute[]): Baseline {
  const hasFailed = ({ name }: GuardedRoute): boolean => name in answers && !hasAnswered(answers[name]);
  const corrected = Object.entries(clients).map(([group, { earlier, lately }]) => {
    const isDown =
      rateOf(lately) > rateOf(earlier) + OUTAGE_RISE &&
      routes.filter((one) => groupOf(one) === group).every(hasFailed);
    return [group, { earlier, lately: isDown ? { ...lately, failed: lately.requests } : lately }] as const;
  });
  return { clients: Object.fromEntries(corrected), answers };
}

export const NO_REQUESTS: RouteCount = { requests: 0, failed: 0, rejected: 0 };
const NO_CLIENTS = { earlier: NO_REQUESTS, lately: NO_REQUESTS };

export const sumRouteCounts = (counts: readonly RouteCount[]): RouteCount => ({
  ...sumRequestCounts(counts),
  rejected: counts.reduce((sum, one) => sum + one.rejected, 0),
});

export const NO_RESPONSE = 'no response';

/** False for a long poll too, which answers in time only by chance. */
export const hasAnswered = (answers: Answers | undefined): answers is Answers =>
  answers !== undefined && answers.failed < answers.requests && answers.failure !== NO_RESPONSE;

/** Fewer requests say nothing, even if they all go the same way. */
const MIN_REQUESTS = 3;
/** By how much more the synthetic requests must fail than before. They are too few for the margin of the clients' requests. */
const SYNTHETIC_MARGIN = 0.15;
/** What a router or a server answers to a request that was not meant for it. */
const MISDIRECTED: readonly number[] = [400, 404, 405, 415, 421];

/** Judges the clients' requests of one group of routes. */
export class ClientsComparison {
  readonly #before: Baseline['clients'][string];
  readonly #threshold: number;

  /** @param threshold in percentage points */
  constructor({ clients }: Baseline, group: string, threshold: number) {
    this.#before = clients[group] ?? NO_CLIENTS;
    this.#threshold = threshold;
  }

  /** The share of the requests that failed before the release. */
  get usualRate(): number {
    return Math.max(rateOf(this.#before.earlier), rateOf(this.#before.lately));
  }

  /** True if more requests have failed than before, even if chance can explain it. */
  looksWorse(now: RequestCount): boolean {
    return rateOf(now) > this.usualRate + this.#threshold / 100;
  }

  /** True if chance cannot explain the failures. */
  isClearlyWorse(next: RequestCount, isAtEnd: boolean): boolean {
    const { earlier, lately: old } = this.#before;
    return errorRateProblem([{ earlier, old, next }], this.#threshold, isAtEnd) !== undefined;
  }

  /** For a route with so few requests that no longer wait would decide. */
  failsMostly(now: RequestCount): boolean {
    return now.failed >= MIN_REQUESTS && rateOf(now) > 0.5 && this.usualRate < 0.5 && this.looksWorse(now);
  }

  /** True if most clients get a 4xx status, which they did not before. */
  rejectsMostly({ requests, rejected }: RouteCount): boolean {
    const before = sumRouteCounts([this.#before.earlier, this.#before.lately]);
    return rejected >= MIN_REQUESTS && 2 * rejected > requests && 2 * before.rejected < before.requests;
  }

  text(now: RequestCount): string {
    const before = sumRequestCounts([this.#before.earlier, this.#before.lately]);
    return `failed ${formatErrorRate(now)} of the requests with a 5xx status or no response, and ${formatErrorRate(before)} before the release`;
  }
}

/** True if a route that answered now says that it has no such page. A good release can remove a page, so this alone is no failure. */
export const isMisdirected = (before: Answers, { status = 0 }: Answers): boolean =>
  (before.status ?? 0) < 400 && MISDIRECTED.includes(status);

/** After a failure, a route passes with this many successes in a row, and fails with as many failures. */
const DECISIVE_ROUNDS = 5;
/** How many rounds decide about a route that fails only some requests. */
export const MAX_ROUNDS = 10;

/**
 * @param rounds the latest synthetic requests. After a round with a failure, each round is a single request.
 * @param usualRate the share of the clients' requests that failed before the release
 */
export function judgeRounds(
  before: Answers,
  rounds: readonly Answers[],
  usualRate: number,
): 'passes' | 'fails' | 'fails as usual' | 'undecided' {
  const latest = rounds.slice(-DECISIVE_ROUNDS);
  if (latest.every(({ failed }) => failed === 0)) return 'passes';
  // The guard's own requests can exhaust a rate limit, which nginx reports with 503. Such a route still answers now and then.
  const mayBeLimited =
    before.failed > 0 || rounds.every(({ failure = 'HTTP 503' }) => failure === 'HTTP 503');
  const needed = mayBeLimited ? MAX_ROUNDS : DECISIVE_ROUNDS;
  if (rounds.length >= needed && rounds.slice(-needed).every(({ failed }) => failed > 0)) return 'fails';
  if (rounds.length < MAX_ROUNDS) return 'undecided';
  const rate = rounds.filter(({ failed }) => failed > 0).length / rounds.length;
  if (mayBeLimited || rate <= Math.min(0.5, usualRate) + SYNTHETIC_MARGIN) return 'fails as usual';
  return rounds.at(-1)?.failed ? 'fails' : 'undecided';
}
