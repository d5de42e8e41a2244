/** Turns HAProxy's counters into the numbers of requests that a roll's old and new instances got and failed. */
import {
  instanceOfServer,
  belongsToIngress,
  backendOfServer,
} from '../../domain/discovery/haproxy-servers.ts';
import type { RequestCount, RollCounts, ServiceRoutes } from '../../domain/discovery/values.ts';
import { getsNoTraffic, type HaproxyServerState, type HaproxyState } from './haproxy-process.ts';
import { isOldInstance, type TrafficSplit } from '../../domain/discovery/traffic.ts';

/** The period before a roll over which the old instances' error rate is measured. */
const EARLIER_MS = 60_000;
/** Requests count as hanging once they have waited this long for a response. */
const HANGING_MS = 5_000;

/** What one instance did between two readings of the counters. */
interface Activity extends Pick<HaproxyServerState, 'answered' | 'errors' | 'rejected' | 'slowestMs'> {
  readonly backend: string;
  readonly service: string;
  readonly number: number;
  /** Requests that ended without a response. */
  readonly lost: number;
  /** Requests that are waiting for a response at the second reading. */
  readonly waiting: number;
}

export interface Reading {
  readonly at: number;
  readonly activities: readonly Activity[];
  /** By backend, the requests since the last reading that found no instance. */
  readonly unserved: ReadonlyMap<string, number>;
}

/** The requests of a group of instances. */
export class Tally {
  #requests = 0;
  #failed = 0;
  #slowestMs = 0;
  #recent: { readonly at: number; readonly waiting: number; readonly answered: number }[] = [];
  mostWaiting = 0;
  rejected = 0;

  add({ at, activities }: Reading, isOwn: (activity: Activity) => boolean): void {
    const own = activities.filter(isOwn);
    const sum = (of: 'answered' | 'errors' | 'rejected' | 'lost' | 'waiting'): number =>
      own.reduce((all, one) => all + one[of], 0);
    this.#requests += sum('answered') + sum('lost');
    this.#failed += sum('errors') + sum('lost');
    this.rejected += sum('rejected');
    this.#slowestMs = Math.max(this.#slowestMs, ...own.map(({ slowestMs }) => slowestMs));
    this.mostWaiting = Math.max(this.mostWaiting, sum('waiting'));
    this.#recent.push({ at, waiting: sum('waiting'), answered: sum('answered') });
    while (at - (this.#recent[1]?.at ?? at) >= HANGING_MS) this.#recent.shift();
  }

  addFailures(requests: number): void {
    this.#requests += requests;
    this.#failed += requests;
  }

  /** @param usualWaiting how many requests may wait without counting as hanging, as long polls do */
  count(usualWaiting = Infinity): RequestCount {
    const hanging = Math.max(0, Math.floor(this.#backlog() - usualWaiting));
    return { requests: Math.max(0, this.#requests) + hanging, failed: Math.max(0, this.#failed) + hanging };
  }

  /** The requests that kept waiting, less those that a busy service always has in progress (Little's law). */
  #backlog(): number {
    const spanMs = (this.#recent.at(-1)?.at ?? 0) - (this.#recent[0]?.at ?? 0);
    if (spanMs < HANGING_MS) return 0;
    const answered = this.#recent.reduce((sum, one) => sum + one.answered, 0);
    return Math.min(...this.#recent.map(({ waiting }) => waiting)) - (answered / spanMs) * this.#slowestMs;
  }
}

type Totals = Pick<Activity, 'answered' | 'errors' | 'rejected' | 'lost'> & { readonly upgraded: number };

const NO_TOTALS: Totals = { answered: 0, errors: 0, rejected: 0, lost: 0, upgraded: 0 };

/** A service's requests that found no instance, and the instances that they could have gone to. */
interface Unserved {
  readonly requests: number;
  readonly routed: readonly number[];
}

interface Roll extends Record<keyof RollCounts, Tally> {
  /** Until a new instance has been reached, it may be starting, as after `Recreate` without a readiness probe. */
  hasReachedNew: boolean;
}

export class RequestCounter {
  /** The totals at the last reading, by process and server. */
  #totals: ReadonlyMap<string, Totals> = new Map();
  /** The total at the last reading, by process, service and backend. */
  #unserved = new Map<string, Unserved>();
  /** The total at the last reading, by process and backend. */
  #unservedOfBackends = new Map<string, number>();
  #readings: readonly Reading[] = [];
  #rolls = new Map<string, Roll>();

  /** The readings of the last minute. */
  get readings(): readonly Reading[] {
    return this.#readings;
  }

  /** Takes a reading. Returns the counts of all HTTP services that are being rolled. */
  update(
    state: HaproxyState,
    services: ServiceRoutes,
    at: number = performance.now(),
  ): Record<string, RollCounts> {
    const activities = this.#activitiesSinceLastReading(state, services);
    const reading = { at, activities, unserved: this.#unservedSinceLastReading(state) };
    this.#readings = [...this.#readings.filter((one) => at - one.at < EARLIER_MS), reading];
    const unservedBefore = this.#unserved;
    this.#unserved = new Map();
    const known = this.#rolls;
    const counts = {} as Record<string, RollCounts>;
    this.#rolls = new Map();
    for (const [service, { traffic }] of services) {
      if (traffic?.countAs === undefined) continue;
      const isOld = (one: Activity): boolean => one.service === service && isOldInstance(one.number, traffic);
      const roll = known.get(traffic.countAs) ?? {
        earlier: new Tally(),
        old: new Tally(),
        next: new Tally(),
        hasReachedNew: false,
      };
      const { earlier, old, next } = roll;
      if (known.has(traffic.countAs)) {
        old.add(reading, isOld);
        next.add(reading, (one) => one.service === service && !isOld(one));
      } else for (const one of this.#readings) earlier.add(one, isOld);
      // An outage of the old instances is not counted, because it would excuse the errors of the new ones.
      for (const { requests, routed } of this.#unservedSince(unservedBefore, state, services, service))
        if (
          roll.hasReachedNew &&
          routed.length > 0 &&
          !routed.some((number) => isOldInstance(number, traffic))
        )
          next.addFailures(requests);
      roll.hasReachedNew ||= reachesNewInstance(state, service, traffic);
      this.#rolls.set(traffic.countAs, roll);
      const usualWaiting = 2 * Math.max(earlier.mostWaiting, old.mostWaiting);
      counts[traffic.countAs] = {
        earlier: earlier.count(),
        old: old.count(),
        next: next.count(usualWaiting),
      };
    }
    return counts;
  }

  /** Servers change just before a reading, so requests are attributed to the servers of the previous reading. */
  #unservedSince(
    before: ReadonlyMap<string, Unserved>,
    { current, former }: HaproxyState,
    services: ServiceRoutes,
    service: string,
  ): Unserved[] {
    return [current ?? [], former].flat().flatMap(({ pid, servers, unserved }) => {
      const own = [...servers].filter(
        ([name]) => instanceOfServer(name).service === service && speaksHttp(name, services),
      );
      return [...Map.groupBy(own, ([name]) => backendOfServer(name))].flatMap(([backend, all]) => {
        const key = `${pid} ${service} ${backend}`;
        const requests = unserved.get(backend) ?? 0;
        const routed = all.flatMap(([name, server]) =>
          getsNoTraffic(server) ? [] : instanceOfServer(name).number,
        );
        this.#unserved.set(key, { requests, routed });
        const last = before.get(key);
        return last ? { requests: requests - last.requests, routed: last.routed } : [];
      });
    });
  }

  #unservedSinceLastReading({ current, former }: HaproxyState): Map<string, number> {
    const before = this.#unservedOfBackends;
    const since = new Map<string, number>();
    this.#unservedOfBackends = new Map();
    for (const { pid, unserved } of [current ?? [], former].flat())
      for (const [backend, total] of unserved) {
        if (total === 0) continue;
        const more = total - (before.get(`${pid} ${backend}`) ?? 0);
        this.#unservedOfBackends.set(`${pid} ${backend}`, total);
        if (more > 0) since.set(backend, more + (since.get(backend) ?? 0));
      }
    return since;
  }

  #activitiesSinceLastReading({ current, former }: HaproxyState, services: ServiceRoutes): Activity[] {
    const before = this.#totals;
    const totals = new Map<string, Totals>();
    this.#totals = totals;
    return [current ?? [], former].flat().flatMap(({ pid, servers }) =>
      [...servers].flatMap(([name, server]) => {
        const { sent, errors, rejected, connections, slowestMs } = server;
        const last = before.get(`${pid} ${name}`) ?? NO_TOTALS;
        // A replaced process empties its tables.
        const upgraded = Math.max(last.upgraded, server.upgraded);
        const answered = server.answered + upgraded;
        const unanswered = Math.max(0, sent - answered);
        // A connection may carry a response that has begun, so the difference is only a lower bound.
        const lost = Math.min(unanswered, Math.max(last.lost, unanswered - connections));
        totals.set(`${pid} ${name}`, { answered, errors, rejected, lost, upgraded });
        const since = {
          answered: answered - last.answered,
          errors: errors - last.errors,
          rejected: rejected - last.rejected,
          lost: lost - last.lost,
        };
        const waiting = unanswered - lost;
        if ((since.answered === 0 && since.lost === 0 && waiting === 0) || !speaksHttp(name, services))
          return [];
        return { ...instanceOfServer(name), backend: backendOfServer(name), ...since, waiting, slowestMs };
      }),
    );
  }
}

const reachesNewInstance = ({ current }: HaproxyState, service: string, traffic: TrafficSplit): boolean =>
  [...(current?.servers ?? [])].some(([name, { check, answered }]) => {
    const instance = instanceOfServer(name);
    const isNew = instance.service === service && !isOldInstance(instance.number, traffic);
    return isNew && (check === 'passed' || answered > 0);
  });

/** A TCP connection has no responses to count. */
const speaksHttp = (server: string, services: ServiceRoutes): boolean =>
  belongsToIngress(server) || services.get(instanceOfServer(server).service)?.scheme !== 'tcp';
