/** The route guard's activities. They count as mutations, because they write the key that makes the routers count. */
import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import {
  groupOf,
  withRecentOutages,
  type Answers,
  type Baseline,
} from '../../domain/services/health/route-guard.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressState } from '../ingress/state.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from '../service/access.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { ClientCounts, countBefore, ROUTER_REPLY_MS, silentRouters } from './client-counts.ts';
import { judgeRoutes, type RouteJudgement } from './route-judgement.ts';
import { haveRoutesRecovered, type RouteRecovery } from './route-recovery.ts';
import { watchRoutes, type RouteWatch } from './route-watch.ts';
import { forSomeRoutes, SyntheticRequests } from './synthetic-requests.ts';

const DELAY_MS = 50;

export const routeMutations = (access: ServicesAccess) => ({
  'routes.baseline': asActivity(
    'measure the routes before the release',
    (input: Pick<RouteWatch, 'countAs' | 'routes'>) => measureBaseline(access, input),
  ),
  'routes.judge': asActivity('judge the requests of the routes', (input: RouteJudgement) =>
    judgeRoutes(access, input),
  ),
  'routes.recovered': asActivity('check whether the routes answer again', (input: RouteRecovery) =>
    haveRoutesRecovered(access, input),
  ),
  'routes.watch': asActivity('watch the requests of the routes', (input: RouteWatch) =>
    watchRoutes(access, input),
  ),
});

/** Reads the clients' requests first, so that they do not include the synthetic ones. */
async function measureBaseline(
  access: ServicesAccess,
  input: Pick<RouteWatch, 'countAs' | 'routes'>,
): Promise<Baseline> {
  const saved = lastHeartbeatDetails() as Baseline | undefined;
  const answers: Record<string, Answers> = { ...saved?.answers };
  const baseline = { clients: saved?.clients ?? (await countClients(access, input)), answers };
  const pending = () => input.routes.filter((one) => !one.getsNoSyntheticRequests && !answers[one.name]);
  const state = await withDiscoveryEtcd(access.discovery, readIngressState);
  const requests = new SyntheticRequests(access, state, Context.current().cancellationSignal);
  await forSomeRoutes(pending(), async (route) => {
    answers[route.name] = await requests.round(route, 'baseline');
  });
  if (pending().length === 0) return withRecentOutages(baseline, input.routes);
  sendHeartbeat(baseline);
  throw new NotYet(`measuring ${pending().length} more routes`, DELAY_MS);
}

async function countClients(
  access: ServicesAccess,
  { countAs, routes }: Pick<RouteWatch, 'countAs' | 'routes'>,
): Promise<Baseline['clients']> {
  const clients = new ClientCounts(access.discovery, countAs, routes);
  await clients.ask();
  const counts = await pollCheck(access, async () => {
    const read = await clients.read();
    const [silent] = silentRouters(read);
    if (silent === undefined || activityAgeMs() > ROUTER_REPLY_MS) return read;
    throw new NotYet(`waiting for the HAProxy router of ${silent} to count requests`, DELAY_MS);
  });
  const before = (group: string) =>
    [
      group,
      { earlier: countBefore(counts, group, 'earlier'), lately: countBefore(counts, group, 'lately') },
    ] as const;
  return Object.fromEntries(routes.map(groupOf).map(before));
}
