/** The checks of an application's release. */
import {
  startsNewPods,
  type DeploymentChange,
  type LivePlan,
  changesCluster,
} from '../../applications/release.ts';
import { DEFAULT_ERROR_THRESHOLD } from '../../services/health/error-rates.ts';
import type { GuardedRoutes } from '../../services/health/route-guard.ts';
import { planChecks, soakOnly, type ServiceChecks, routesOnly } from '../service/checks.ts';
import { soakSecondsOf } from '../service/rollout-settings.ts';
import { recordedServicesOf, type ReleasedService, type ReleasePlan } from './plan.ts';

export const deploymentChecksOf = (
  { options }: Pick<ReleasePlan, 'options'>,
  one: ReleasedService,
  { method, reason = 'its pods are running already', count, trialSize, ingress }: DeploymentChange,
): ServiceChecks =>
  planChecks({
    ...one,
    options,
    count,
    room: trialSize,
    isFirst: method === 'install',
    isBehindIngress: ingress !== undefined,
    obstacles: { canary: method === 'trial' ? undefined : `there is no trial, because ${reason}` },
  });

/** A Deployment whose pods are replaced or started. */
export interface RolledDeployment extends ReleasedService {
  readonly change: DeploymentChange;
  readonly checks: ServiceChecks;
}

export const rolledDeployments = (plan: ReleasePlan, live: LivePlan): RolledDeployment[] =>
  plan.services.flatMap((one, at) => {
    const change = live.deployments[at] as DeploymentChange;
    const isRolled = startsNewPods(change) || change.numbered.length > 0;
    return isRolled ? { ...one, change, checks: deploymentChecksOf(plan, one, change) } : [];
  });

const longestSoakOf = (plan: ReleasePlan): number =>
  Math.max(0, ...recordedServicesOf(plan).map(({ spec }) => soakSecondsOf(spec.strategy, plan.options)));

/** The application's other changed workloads get the longest soak of its services. */
export function otherWorkloadChecks(plan: ReleasePlan, live: LivePlan): ServiceChecks[] {
  const seconds = longestSoakOf(plan);
  if (live.workloads) return live.workloads.map(({ label }) => soakOnly(label, seconds));
  return live.changes
    .filter(({ label }) => /^(Deployment|StatefulSet|DaemonSet) /.test(label))
    .map(({ label }) => soakOnly(label, seconds, 'the border has an older image'));
}

export const routeChecksOf = ({ request, options }: ReleasePlan, live: LivePlan): ServiceChecks[] =>
  (live.routes ?? live.guard) && changesCluster(live) ? [routesOnly(request.application, options)] : [];

/** How the requests of an application's routes are judged. */
export interface RouteGuardPlan extends GuardedRoutes {
  readonly soakSeconds: number;
  /**
   * Set if old pods still serve beside a trial, and a hook, another workload's restart or a changed Service may have
   * broken them. The routes are then judged only once the old pods have gone.
   */
  readonly waitsForHandOver: boolean;
}

/** Returns the reason if the guard does not run, and `undefined` if there is nothing to guard. */
export function routeGuardOf(plan: ReleasePlan, live: LivePlan): RouteGuardPlan | string | undefined {
  const [{ guard, hooks }, services] = [live, recordedServicesOf(plan)];
  if (guard === undefined || plan.options.rollback || !changesCluster(live)) return undefined;
  const unpublished = plan.services.filter(({ definition }) => definition.scheme === 'tcp');
  const gone = new Set([...unpublished, ...plan.request.removed].map(({ service }) => service));
  const routes = guard.routes
    .filter(({ to }) => !('service' in to && gone.has(to.service)))
    .map((one) => (plan.hasNoSyntheticRequests ? { ...one, getsNoSyntheticRequests: true as const } : one));
  if (routes.length === 0) return undefined;
  if (guard.stopped) return `${guard.stopped} is scaled to zero`;
  const thresholds = services.map(({ spec }) => spec.strategy?.error_threshold ?? DEFAULT_ERROR_THRESHOLD);
  if (thresholds.includes('off')) return 'error_threshold is off';
  const mayBreakOldPods =
    hooks.before.stages + hooks.after.stages > 0 ||
    guard.changesNetwork === true ||
    guard.outages.some(({ stopsFirst }) => stopsFirst);
  return {
    routes,
    outages: guard.outages,
    threshold: Math.max(0, ...thresholds.map(Number)),
    soakSeconds: longestSoakOf(plan),
    waitsForHandOver:
      mayBreakOldPods &&
      live.deployments.some(({ method, trialSize, count }) => method === 'trial' && trialSize < count),
  };
}

export const releaseChecksOf = (plan: ReleasePlan, live: LivePlan): ServiceChecks[] => [
  ...rolledDeployments(plan, live).map(({ checks }) => checks),
  ...otherWorkloadChecks(plan, live),
  ...routeChecksOf(plan, live),
];

/** The hooks belong to the whole application, so the setting of any one service counts. */
export const runsHooksAfterChecks = (plan: ReleasePlan, { hooks }: LivePlan): boolean =>
  hooks.after.event === 'post-upgrade' &&
  recordedServicesOf(plan).some(({ spec }) => spec.strategy?.post_upgrade_hooks === 'after-checks');
