/** Decides which routes of an application are judged, how strictly, and when. */
import { changesCluster, type DeploymentName, type LivePlan } from '../../applications/release.ts';
import { DEFAULT_ERROR_THRESHOLD } from '../../services/health/error-rates.ts';
import type { AnnouncedOutage, GuardedRoute, JudgedRoute } from '../../services/health/route-guard.ts';
import { soakSecondsOf } from '../service/rollout-settings.ts';
import { longestSoakOf, otherWorkloadChecks, rolledDeployments, type RolledDeployment } from './checks.ts';
import { recordedServicesOf, type ReleasePlan } from './plan.ts';

export interface RouteGuardPlan {
  readonly routes: readonly JudgedRoute[];
  readonly outages: readonly AnnouncedOutage[];
  readonly soakSeconds: number;
  /** The names of the routes whose `error_threshold` is off. */
  readonly unjudged: readonly string[];
  /** Set if a hook, another workload's restart or a changed Service or route can break the old pods, although the new ones work. */
  readonly mayBreakOldPods: boolean;
  /** Set if old pods still serve beside a trial, and are replaced only in the handover. */
  readonly hasPartialTrial: boolean;
  /** Set if the routes are judged only once the old pods have gone. */
  readonly waitsForHandOver: boolean;
}

/** Returns the reason if the guard does not run, and `undefined` if there is nothing to guard. */
export function routeGuardOf(plan: ReleasePlan, live: LivePlan): RouteGuardPlan | string | undefined {
  const { guard, hooks } = live;
  if (guard === undefined || plan.options.rollback || !changesCluster(live)) return undefined;
  const rolled = rolledDeployments(plan, live);
  const staying = stayingRoutes(plan, guard.routes);
  if (staying.length === 0) return undefined;
  if (guard.stopped) return `${guard.stopped} is scaled to zero`;
  const all = staying.map((route) => ({ ...route, threshold: thresholdOf(route, plan, rolled) }));
  const routes = all.filter(({ threshold }) => threshold !== Infinity);
  const unjudged = all.filter(({ threshold }) => threshold === Infinity).map(({ name }) => name);
  if (routes.length === 0) return 'error_threshold is off';
  const mayBreakOldPods =
    hooks.before.stages + hooks.after.stages > 0 ||
    guard.changesNetwork === true ||
    routes.some(({ isRerouted, service }) => isRerouted && rolled.some((one) => one.service === service)) ||
    guard.outages.some(({ stopsFirst }) => stopsFirst);
  const trials = rolled.filter(({ change }) => change.method === 'trial');
  const hasPartialTrial = trials.some(({ change }) => change.trialSize < change.count);
  const waitsForHandOver =
    (mayBreakOldPods && hasPartialTrial) ||
    trials.some(({ spec }) => spec.strategy?.keep_old_instances === false);
  // The guard shares the soak of the changed pods. A soak of its own lasts no longer than the default.
  const shared = waitsForHandOver
    ? []
    : [...rolled.map(({ checks }) => checks), ...otherWorkloadChecks(plan, live)];
  const soakSeconds =
    shared.length > 0
      ? Math.max(...shared.map((one) => one.soakSeconds))
      : Math.min(longestSoakOf(plan), soakSecondsOf(undefined, {}));
  return {
    routes,
    unjudged,
    outages: guard.outages,
    soakSeconds,
    mayBreakOldPods,
    hasPartialTrial,
    waitsForHandOver,
  };
}

/** The removed Deployments whose pods are withdrawn before the commit. A way back treats each as a version without new pods. */
export const withdrawnVersionsOf = (
  { request }: ReleasePlan,
  { guard }: LivePlan,
): (DeploymentName & { readonly hash: string })[] =>
  request.removed
    .filter(({ service }) => guard?.withdrawnServices?.includes(service))
    .map(({ service, name, namespace }) => ({ service, name, namespace, hash: 'none' }));

/** Leaves out the routes of the services that the release removes, or no longer publishes. */
function stayingRoutes(plan: ReleasePlan, routes: readonly GuardedRoute[]): GuardedRoute[] {
  const unpublished = plan.services.filter(({ definition }) => definition.scheme === 'tcp');
  const gone = new Set([...unpublished, ...plan.request.removed].map(({ service }) => service));
  return routes
    .filter(({ to }) => !('service' in to && gone.has(to.service)))
    .map((one) => (plan.hasNoSyntheticRequests ? { ...one, getsNoSyntheticRequests: true } : one));
}

/** A route to new pods has their service's threshold. Any other route can depend on any service, and so has the highest. */
function thresholdOf(route: GuardedRoute, plan: ReleasePlan, rolled: readonly RolledDeployment[]): number {
  const own = rolled.filter(({ service }) => service === route.service);
  const thresholds = (own.length > 0 ? own : recordedServicesOf(plan)).map(
    ({ spec }) => spec.strategy?.error_threshold ?? DEFAULT_ERROR_THRESHOLD,
  );
  return Math.max(0, ...thresholds.map((one) => (one === 'off' ? Infinity : one)));
}
