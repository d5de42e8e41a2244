/** Stops a release while its pods are being replaced, or while it waits, if its routes keep failing. */
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import {
  ClientsComparison,
  groupOf,
  thresholdOf,
  type Baseline,
  type GuardedRoute,
  type JudgedRoute,
} from '../../domain/services/health/route-guard.ts';
import { temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from '../service/access.ts';
import { retryAtOnce } from '../service/soak.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { ClientCounts, countBetween, onlyGroup, type RouterCounts } from './client-counts.ts';

const DELAY_MS = 500;
/** A pod that stops without a `preStop` hook fails requests for a moment. Over this time, that stays below the next limit. */
const PERIOD_MS = 10_000;
const MIN_THRESHOLD = 25;
/** A period with failures lasts until it has this many requests. */
const MIN_REQUESTS = 20;

export interface RouteWatch {
  /** The id of the routers' counts. */
  readonly countAs: string;
  readonly routes: readonly JudgedRoute[];
  readonly baseline: Baseline;
}

interface Period {
  readonly since: number;
  readonly start: RouterCounts;
}

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress {
  readonly latest: Period;
  /** By group, a period that has had failures and is not decided yet. */
  readonly open: Readonly<Record<string, Period>>;
}

/** For example `shop.example.com/ and shop.example.com/api`. */
export function routesText(routes: readonly GuardedRoute[], group: string): string {
  const [first, ...more] = routes.filter((one) => groupOf(one) === group).map(({ name }) => name);
  return more.length === 0
    ? `${first}`
    : `${first} and ${more.length === 1 ? more[0] : `${more.length} more routes`}`;
}

export const brokenRoute = (text: string): ZonewrightError =>
  new ZonewrightError('GateFailed', `The release has broken a route. ${text}`);

/** Lasts until it fails or is cancelled. */
export async function watchRoutes(
  access: ServicesAccess,
  { countAs, routes, baseline }: RouteWatch,
): Promise<void> {
  const clients = new ClientCounts(access.discovery, countAs, routes);
  await clients.ask();
  return pollCheck(access, async () => {
    const counts = await clients.read();
    const progress = lastHeartbeatDetails() as Progress | undefined;
    const latest = { since: temporalNow(), start: counts };
    const open = {} as Record<string, Period>;
    for (const group of new Set(routes.map(groupOf))) {
      const { since, start } = progress?.open[group] ?? progress?.latest ?? latest;
      const isOver = temporalNow() - since >= PERIOD_MS;
      const threshold = Math.max(thresholdOf(routes, group), MIN_THRESHOLD);
      const comparison = new ClientsComparison(baseline, group, threshold);
      const count = countBetween(start, counts, group);
      if (isOver && comparison.isClearlyWorse(count, false))
        throw brokenRoute(`${routesText(routes, group)} ${comparison.text(count)}`);
      if (count.failed > 0 && (!isOver || count.requests < MIN_REQUESTS))
        open[group] = { since, start: onlyGroup(start, group) };
    }
    sendHeartbeat({ latest, open } satisfies Progress);
    throw new NotYet('watching the requests of the routes', DELAY_MS);
  }).catch(retryAtOnce);
}
