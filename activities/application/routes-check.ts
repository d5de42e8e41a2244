/** Waits until the routers serve an application's Ingresses as the cluster has them, and checks that they lead to pods. */
import { Context } from '@temporalio/activity';
import pMap from 'p-map';
import type { PlannedRoute } from '../../domain/applications/release.ts';
import { type ApplicationAccess, CONCURRENT_REQUESTS, ApplicationCluster } from './cluster.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressState, type IngressState, readIngressObjects } from '../ingress/state.ts';
import { NotYet } from '../../domain/errors.ts';
import { activityAgeMs, temporalNow } from '../runtime/clock.ts';
import { routeText, buildIngressTable, routesByKey } from '../../domain/ingress/routes.ts';
import { printable } from '../../domain/text/printable.ts';
import { whyBackendIsDown } from '../ingress/probe.ts';
import type { IngressTable } from '../../domain/discovery/ingress-table.ts';
import type { AnnouncedOutage } from '../../domain/services/health/route-guard.ts';
import { brokenRoute } from '../routes/route-watch.ts';
import { arePodsStarting } from '../routes/starting-pods.ts';
import { forSomeRoutes, SyntheticRequests } from '../routes/synthetic-requests.ts';
import { isEqualJson } from '../../domain/hash.ts';

const DELAY_MS = 250;
/** How long a route may lack a pod, as it does until its endpoints are known. */
const GRACE_MS = 10_000;
/** The time that nodes need to enforce a changed NetworkPolicy. */
const POLICY_MS = 2_000;

export interface RoutesCheck {
  readonly routes: readonly PlannedRoute[];
  /** Before the last check, an Ingress can still wait for the trial of its Service. */
  readonly isLast: boolean;
  readonly changesPolicies: boolean;
  readonly outages?: readonly AnnouncedOutage[] | undefined;
  /** Whether a route that did not work before gets a synthetic request, since the route guard does not judge it. */
  readonly triesNewRoutes?: boolean;
}

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress {
  /** The first revision of the table that matched the cluster. */
  revision?: number;
  failingSince?: number;
}

/**
 * Returns what is wrong with the routes that need not work, because they did not before the release.
 *
 * @throws {NotYet} until the routers have the routes, or `GateFailed` if the release has broken a route
 */
export function checkRoutes(
  access: ApplicationAccess,
  { routes, isLast, changesPolicies, outages = [], triesNewRoutes }: RoutesCheck,
): Promise<string | undefined> {
  const progress = (lastHeartbeatDetails() as Progress | undefined) ?? {};
  return pollCheck(access, async () => {
    const state = await withDiscoveryEtcd(access.discovery, readIngressState);
    const revision = (progress.revision ??= await revisionThatMatchesCluster(access, state, routes));
    const late = [...state.loaded].find(([, loaded]) => loaded < revision);
    if (late)
      throw new NotYet(`waiting for the HAProxy router of ${late[0]} to load the Ingresses`, DELAY_MS);
    if (changesPolicies && activityAgeMs() < POLICY_MS)
      throw new NotYet('waiting for the nodes to enforce the NetworkPolicies', DELAY_MS);
    const checked = routes.filter(({ mustWork }) => mustWork || isLast);
    const failures = (
      await pMap(checked, (one) => failureOf(state, one, isLast), CONCURRENT_REQUESTS)
    ).flat();
    const worst =
      failures.find(({ mustWork }) => mustWork) ??
      failures[0] ??
      (triesNewRoutes ? await failingNewRoute(access, state, routes) : undefined);
    if (worst === undefined) return undefined;
    if (worst.mustWork && (await arePodsStarting(access, outages))) progress.failingSince = temporalNow();
    progress.failingSince ??= temporalNow();
    sendHeartbeat(progress);
    if (temporalNow() - progress.failingSince < GRACE_MS) throw new NotYet(worst.text, DELAY_MS);
    if (worst.mustWork) throw brokenRoute(worst.text);
    return worst.text;
  });
}

interface Failure {
  readonly mustWork: boolean;
  readonly text: string;
}

/** A new application can answer 503 until a user has set it up, so such a route does not fail the release. */
async function failingNewRoute(
  access: ApplicationAccess,
  state: IngressState,
  routes: readonly PlannedRoute[],
): Promise<Failure | undefined> {
  const requests = new SyntheticRequests(access, state, Context.current().cancellationSignal);
  const stored = routesByKey(state.table);
  let found: Failure | undefined;
  await forSomeRoutes(routes, async ({ ingress, key, mustWork, getsNoSyntheticRequests }) => {
    const route = stored.get(key);
    if (found || mustWork || getsNoSyntheticRequests || route === undefined) return;
    const { failure } = await requests.round({ to: { key } }, 'single');
    if (failure)
      found = { mustWork, text: `${routeText(route)} of Ingress ${ingress} does not answer: ${failure}` };
  });
  return found;
}

async function failureOf(
  state: IngressState,
  { ingress, key, mustWork }: PlannedRoute,
  isLast: boolean,
): Promise<Failure[]> {
  const entry = state.table.ingresses.get(ingress);
  // An Ingress that the release deletes keeps its routes until the commit.
  const route = routesByKey(state.table).get(key);
  if (route === undefined)
    return isLast && mustWork
      ? [{ mustWork, text: `Ingress ${ingress}: ${entry?.problems[0] ?? `${printable(key)} is not served`}` }]
      : [];
  const why = await whyBackendIsDown(state, route);
  return why === undefined
    ? []
    : [{ mustWork, text: `${routeText(route)} of Ingress ${ingress} does not answer: ${why}` }];
}

async function revisionThatMatchesCluster(
  access: ApplicationAccess,
  { table, definitions, revision }: IngressState,
  routes: readonly PlannedRoute[],
): Promise<number> {
  const names = [...new Set(routes.map(({ ingress }) => ingress))];
  const objects = await readIngressObjects(
    new ApplicationCluster(access, '').api,
    names.map((name) => name.split('/')[0] ?? ''),
  );
  const expected =
    access.ingress && buildIngressTable({ settings: access.ingress, objects, definitions, current: table });
  // A backend's id stands for its policy.
  const partOf = ({ ingresses, backends }: IngressTable): unknown =>
    names.map((name) =>
      ingresses
        .get(name)
        ?.routes.map((one) => [one, { ...backends.get(one.backend ?? ''), endpoints: [], policy: {} }]),
    );
  if (revision !== undefined && expected && isEqualJson(partOf(table), partOf(expected))) return revision;
  throw new NotYet(
    `waiting for zonewright-ingress.service on a border to read Ingress ${names[0]} and its Services`,
    DELAY_MS,
  );
}
