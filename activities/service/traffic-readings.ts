/** Reports a roll's traffic in the heartbeats that its activities send anyway, so it costs no Temporal action. */
import { setTimeout as sleep } from 'node:timers/promises';
import { instanceWeights, isOldInstance } from '../../domain/discovery/traffic.ts';
import { sumRequestCounts } from '../../domain/services/health/error-rates.ts';
import type { TrafficReading, VersionTraffic } from '../../domain/services/health/traffic-reading.ts';
import { temporalNow } from '../runtime/clock.ts';
import { sendHeartbeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from './access.ts';
import { readServiceRouting, type ServiceRouting } from './routing.ts';
import { restartWatchUntilAborted } from './watch-changes.ts';

const READ_PAUSE_MS = 1_000;
/** A terminal has no room for more, and each service costs a read of the discovery etcd. */
const MAX_SERVICES = 10;
const VERSIONS = ['old', 'next'] as const;

export interface TrafficDetails {
  traffic?: readonly TrafficReading[];
}

/** Returns the service's reading, or no reading if its traffic is not split, as in a first deployment. */
export function measureTraffic(
  { service, traffic: split, hosts, unready = [], routers }: ServiceRouting,
  previous: readonly TrafficReading[] = [],
): TrafficReading[] {
  if (split === undefined) return [];
  const registered = [...new Set([...hosts.keys(), ...unready])];
  const weights = instanceWeights(registered, split);
  const counts = [...routers.values()].flatMap((report) => report?.counts?.[split.countAs ?? ''] ?? []);
  const measure = (version: 'old' | 'next'): VersionTraffic => {
    const numbers = registered.filter((number) => isOldInstance(number, split) === (version === 'old'));
    return {
      instances: numbers.length,
      weight: numbers.reduce((sum, number) => sum + (weights.get(number) ?? 0), 0),
      count: counts.length === 0 ? undefined : sumRequestCounts(counts.map((one) => one[version])),
      recentRequests: 0,
    };
  };
  const reading = { service, at: temporalNow(), old: measure('old'), next: measure('next') };
  const last = previous.find((one) => one.service === service);
  if (last && VERSIONS.every((version) => last[version].weight === reading[version].weight)) {
    for (const version of VERSIONS)
      reading[version].recentRequests =
        last[version].recentRequests + requestsBetween(last[version], reading[version]);
  }
  return [reading];
}

/** Never negative, although a router that restarts counts from zero again. */
const requestsBetween = (before: VersionTraffic, after: VersionTraffic): number =>
  before.count && after.count ? Math.max(0, after.count.requests - before.count.requests) : 0;

/**
 * Reports the services' traffic while `run` runs. A slow or failed read does not affect `run`.
 *
 * @param details the activity's heartbeat details, to which the readings are added
 */
export async function whileReportingTraffic<T>(
  { discovery }: ServicesAccess,
  services: readonly string[],
  details: TrafficDetails,
  run: () => Promise<T>,
): Promise<T> {
  const done = new AbortController();
  const { signal } = done;
  void restartWatchUntilAborted(signal, async () => {
    await sleep(READ_PAUSE_MS, undefined, { signal });
    const routings = await Promise.all(
      services.slice(0, MAX_SERVICES).map((service) => readServiceRouting(discovery, service)),
    );
    signal.throwIfAborted();
    details.traffic = routings.flatMap((routing) => measureTraffic(routing, details.traffic));
    sendHeartbeat(details);
  });
  try {
    return await run();
  } finally {
    done.abort();
  }
}
