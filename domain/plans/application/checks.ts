/** The checks of an application's release. */
import {
  startsNewPods,
  type DeploymentChange,
  type LivePlan,
  changesCluster,
} from '../../applications/release.ts';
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

export const longestSoakOf = (plan: ReleasePlan): number =>
  Math.max(0, ...recordedServicesOf(plan).map(({ spec }) => soakSecondsOf(spec.strategy, plan.options)));

/** The application's other changed workloads get the longest soak of its services. */
export function otherWorkloadChecks(plan: ReleasePlan, live: LivePlan): ServiceChecks[] {
  const seconds = longestSoakOf(plan);
  return live.workloads.map(({ label }) => soakOnly(label, seconds));
}

export const routeChecksOf = ({ request, options }: ReleasePlan, live: LivePlan): ServiceChecks[] =>
  (live.routes ?? live.guard) && changesCluster(live) ? [routesOnly(request.application, options)] : [];

export const releaseChecksOf = (plan: ReleasePlan, live: LivePlan): ServiceChecks[] => [
  ...rolledDeployments(plan, live).map(({ checks }) => checks),
  ...otherWorkloadChecks(plan, live),
  ...routeChecksOf(plan, live),
];

/** The hooks belong to the whole application, so the setting of any one service counts. */
export const runsHooksAfterChecks = (plan: ReleasePlan, { hooks }: LivePlan): boolean =>
  hooks.after.event === 'post-upgrade' &&
  recordedServicesOf(plan).some(({ spec }) => spec.strategy?.post_upgrade_hooks === 'after-checks');
