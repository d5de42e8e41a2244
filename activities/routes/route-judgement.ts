/**
 * Decides whether the routes still work, once the new pods are ready: first by the clients' requests, and then by synthetic
 * ones. That order keeps successful synthetic requests from hiding the failures of a few clients.
 */
import { Context } from '@temporalio/activity';
import type { RequestCount, RouteCount } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { sumRequestCounts } from '../../domain/services/health/error-rates.ts';
import {
  ClientsComparison,
  groupOf,
  hasAnswered,
  isMisdirected,
  judgeRounds,
  MAX_ROUNDS,
  NO_REQUESTS,
  SYNTHETIC_USER_AGENT,
  thresholdOf,
  type AnnouncedOutage,
  type Answers,
  type GuardedRoute,
  type JudgedRoute,
} from '../../domain/services/health/route-guard.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressState } from '../ingress/state.ts';
import { temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from '../service/access.ts';
import { retryAtOnce } from '../service/soak.ts';
import { pollCheck } from '../service/watch-changes.ts';
import {
  ClientCounts,
  countBetween,
  hasLostCounts,
  ROUTER_REPLY_MS,
  silentRouters,
  type RouterCounts,
} from './client-counts.ts';
import {
  baselineOfNodes,
  readNodeCounts,
  routeThroughNodes,
  withoutNodes,
  type ExcusedService,
} from './node-clients.ts';
import { brokenRoute, routesText, type RouteWatch } from './route-watch.ts';
import { arePodsStarting } from './starting-pods.ts';
import { forSomeRoutes, SyntheticRequests } from './synthetic-requests.ts';

const DELAY_MS = 250;
/** Even without an announced outage, kube-proxy and the routers need a moment to follow the last change. */
const MIN_RECOVERY_SECONDS = 3;
/** How much longer the clients' requests are watched while they are too few to explain their failures. */
const EXTENSION_MS = 60_000;
/** This many successes in a row end such an extension. */
const CLEAN_REQUESTS = 20;
/** A route that has failed in an earlier judgement needs this many requests. */
const REQUESTS_AFTER_DOUBT = 5;
const ROUND_PAUSE_MS = 1_000;

export interface RouteJudgement extends RouteWatch {
  /** How long the clients' requests must be good. */
  readonly seconds: number;
  readonly outages: readonly AnnouncedOutage[];
  readonly excused?: readonly ExcusedService[];
  /** `doubted` of the previous judgement. */
  readonly doubted: readonly string[];
}

export interface RouteVerdict extends RequestCount {
  /** How many of the requests were synthetic. */
  readonly synthetic: number;
  /** The groups of routes that have passed, although more requests have failed than before. */
  readonly doubted: readonly string[];
  /** What could not be judged, and what has changed without being a failure. */
  readonly notes: readonly string[];
}

/** The time in which the clients' requests are judged. */
interface Period {
  readonly since: number;
  readonly start: RouterCounts;
  /** By group, its count at the last failure. */
  readonly cleanFrom: Record<string, RequestCount>;
}

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress {
  /** Failures before this time restart the judgement. */
  recoversUntil: number;
  /** Until when a router that counts nothing is awaited. */
  routersReplyBy: number;
  /** The groups that need requests to pass, because some have failed before the period. */
  readonly doubted: string[];
  period?: Period | undefined;
  /** By group. Set once the clients' requests have passed. */
  clients?: Record<string, RouteCount>;
  silent: readonly string[];
  /** By route, its last rounds of synthetic requests. */
  readonly rounds: Record<string, Answers[]>;
  readonly passed: string[];
  nextRoundAt: number;
}

/** @throws {NotYet} until it has decided, or `GateFailed` if the release has broken a route */
export async function judgeRoutes(access: ServicesAccess, input: RouteJudgement): Promise<RouteVerdict> {
  const judge = new Judge(access, input);
  await judge.counts.ask();
  return pollCheck(access, () => judge.check()).catch(retryAtOnce);
}

class Judge {
  readonly counts: ClientCounts;
  readonly #access: ServicesAccess;
  readonly #input: RouteJudgement;
  /** Includes the routes through worker nodes, which get no synthetic requests. */
  readonly #routes: readonly JudgedRoute[];
  readonly #progress: Progress;

  constructor(access: ServicesAccess, input: RouteJudgement) {
    this.#access = access;
    this.#input = input;
    this.#routes = [...input.routes, ...(input.excused ?? []).map(routeThroughNodes)];
    this.counts = new ClientCounts(access.discovery, input.countAs, input.routes);
    const first = {
      recoversUntil: this.#endOfRecovery(),
      routersReplyBy: temporalNow() + ROUTER_REPLY_MS,
      doubted: [...input.doubted],
      silent: [],
      rounds: {},
      passed: [],
      nextRoundAt: 0,
    };
    this.#progress = (lastHeartbeatDetails() as Progress | undefined) ?? first;
  }

  async check(): Promise<RouteVerdict> {
    try {
      const clients = (this.#progress.clients ??= await this.#judgeClients());
      await this.#judgeSyntheticRequests(clients);
      return this.#verdict(clients);
    } finally {
      sendHeartbeat(this.#progress);
    }
  }

  async #judgeClients(): Promise<Record<string, RouteCount>> {
    const { seconds, excused = [] } = this.#input;
    const routes = this.#routes;
    const progress = this.#progress;
    const counts = {
      ...(await this.counts.read()),
      ...(await readNodeCounts(this.#access.discovery, excused)),
    };
    const { since, start } = this.#periodAt(counts);
    const groups = routes.map(groupOf).map((group) => [group, countBetween(start, counts, group)] as const);
    const worse = groups.filter(([group, count]) => this.#comparisonOf(group).looksWorse(count));
    for (const [group] of worse) if (!progress.doubted.includes(group)) progress.doubted.push(group);
    if (worse[0] && (await this.#isRecovering())) {
      progress.period = { since: temporalNow(), start: counts, cleanFrom: {} };
      throw new NotYet(`waiting for ${routesText(routes, worse[0][0])} to answer again`, DELAY_MS);
    }
    const overtimeMs = temporalNow() - since - seconds * 1_000;
    const [open] = groups.filter(([group, count]) => !this.#isDecided(group, count, overtimeMs));
    if (overtimeMs < 0) throw new NotYet('watching the requests of the routes', DELAY_MS);
    if (open === undefined) return Object.fromEntries(groups);
    const [group, { failed, requests }] = open;
    throw new NotYet(
      `waiting for more requests to ${routesText(routes, group)}, of which ${failed} of ${requests} have failed`,
      DELAY_MS,
    );
  }

  /** The period begins again if a border's router has lost its counts, as after a restart of the router or of this activity's worker. */
  #periodAt(counts: RouterCounts): Period {
    const progress = this.#progress;
    if (progress.period && hasLostCounts(withoutNodes(progress.period.start), counts))
      [progress.period, progress.routersReplyBy] = [undefined, temporalNow() + ROUTER_REPLY_MS];
    progress.silent = silentRouters(counts);
    if (
      progress.period === undefined &&
      progress.silent.length > 0 &&
      temporalNow() < progress.routersReplyBy
    )
      throw new NotYet(`waiting for the HAProxy router of ${progress.silent[0]} to count requests`, DELAY_MS);
    return (progress.period ??= { since: temporalNow(), start: counts, cleanFrom: {} });
  }

  /** @param overtimeMs how much longer than planned the period has lasted */
  #isDecided(group: string, count: RouteCount, overtimeMs: number): boolean {
    const comparison = this.#comparisonOf(group);
    const cleanFrom = this.#progress.period?.cleanFrom ?? {};
    const isLast = overtimeMs >= EXTENSION_MS;
    if (comparison.isClearlyWorse(count, overtimeMs >= 0) || (isLast && comparison.failsMostly(count)))
      throw brokenRoute(`${routesText(this.#routes, group)} ${comparison.text(count)}`);
    if (count.failed !== cleanFrom[group]?.failed) cleanFrom[group] = count;
    if (isLast) return true;
    if (comparison.looksWorse(count))
      return count.requests - (cleanFrom[group]?.requests ?? 0) >= CLEAN_REQUESTS;
    return count.requests >= REQUESTS_AFTER_DOUBT || !this.#progress.doubted.includes(group);
  }

  async #judgeSyntheticRequests(clients: Record<string, RouteCount>): Promise<void> {
    const { routes, baseline } = this.#input;
    const progress = this.#progress;
    const pending = (): GuardedRoute[] =>
      routes.filter(({ name }) => hasAnswered(baseline.answers[name]) && !progress.passed.includes(name));
    if (pending().length > 0 && temporalNow() >= progress.nextRoundAt) {
      const state = await withDiscoveryEtcd(this.#access.discovery, readIngressState);
      const requests = new SyntheticRequests(this.#access, state, Context.current().cancellationSignal);
      const judgeRound = async (route: GuardedRoute): Promise<void> => {
        const size = progress.rounds[route.name] ? 'single' : 'first';
        const round = await requests.round(route, size, baseline.answers[route.name]?.slowestMs);
        await this.#judgeRound(route, round, clients[groupOf(route)] ?? NO_REQUESTS);
      };
      await forSomeRoutes(pending(), judgeRound);
      progress.nextRoundAt = temporalNow() + ROUND_PAUSE_MS;
    }
    const [open] = pending();
    if (open === undefined) return;
    const failure = progress.rounds[open.name]?.findLast((one) => one.failure)?.failure;
    throw new NotYet(`waiting for ${open.name} to answer again${failure ? ` (${failure})` : ''}`, DELAY_MS);
  }

  async #judgeRound(route: GuardedRoute, round: Answers, clients: RouteCount): Promise<void> {
    const { name } = route;
    const { rounds, passed } = this.#progress;
    const before = this.#input.baseline.answers[name] as Answers;
    const comparison = this.#comparisonOf(groupOf(route));
    const isWrong = isMisdirected(before, round) && (route.isRerouted || comparison.rejectsMostly(clients));
    const judged = isWrong ? { ...round, failed: round.requests, failure: `HTTP ${round.status}` } : round;
    const all = (rounds[name] = [...(rounds[name] ?? []), judged].slice(-MAX_ROUNDS));
    const verdict = judgeRounds(before, all, comparison.usualRate);
    if (verdict === 'undecided' || (verdict !== 'passes' && (await this.#isRecovering()))) return;
    if (verdict !== 'fails') return void passed.push(name);
    const count = sumRequestCounts(all);
    throw brokenRoute(
      `${name} answered ${before.status} before the release, and now ${count.failed} of ${count.requests} GET requests from ${SYNTHETIC_USER_AGENT} have failed (${judged.failure})`,
    );
  }

  async #isRecovering(): Promise<boolean> {
    if (await arePodsStarting(this.#access, this.#input.outages))
      this.#progress.recoversUntil = this.#endOfRecovery();
    return temporalNow() < this.#progress.recoversUntil;
  }

  #endOfRecovery(): number {
    const seconds = this.#input.outages.map(({ recoverySeconds }) => recoverySeconds);
    return temporalNow() + Math.max(MIN_RECOVERY_SECONDS, ...seconds) * 1_000;
  }

  #comparisonOf(group: string): ClientsComparison {
    const { baseline, excused = [] } = this.#input;
    const clients = { ...baselineOfNodes(this.#progress.period?.start ?? {}, excused), ...baseline.clients };
    return new ClientsComparison({ ...baseline, clients }, group, thresholdOf(this.#routes, group));
  }

  #verdict(clients: Record<string, RouteCount>): RouteVerdict {
    const { rounds, silent } = this.#progress;
    const synthetic = sumRequestCounts(Object.values(rounds).flat());
    const looksWorse = ([group, count]: [string, RouteCount]): boolean =>
      this.#comparisonOf(group).looksWorse(count);
    return {
      ...sumRequestCounts([...Object.values(clients), synthetic]),
      synthetic: synthetic.requests,
      doubted: Object.entries(clients)
        .filter(looksWorse)
        .map(([group]) => group),
      notes: [
        ...silent.map((border) => `the router of ${border} counted no requests`),
        ...this.#input.routes.flatMap((route) => this.#noteOn(route, clients[groupOf(route)]) ?? []),
      ],
    };
  }

  #noteOn({ name }: GuardedRoute, clients: RouteCount | undefined): string | undefined {
    const before = this.#input.baseline.answers[name];
    const now = this.#progress.rounds[name]?.at(-1);
    const isRejected = (now?.status ?? 0) >= 400;
    if (isRejected && (before?.status ?? 0) < 400)
      return `${name} answered ${before?.status} before, and now answers ${now?.status}`;
    if (clients?.requests) return undefined;
    if (now) return isRejected ? `${name} had no client, and answers ${now.status} as before` : undefined;
    const why = before
      ? `it failed GET requests before the release (${before.failure})`
      : 'synthetic requests are off';
    return `${name} is not checked, because no client used it and ${why}`;
  }
}
