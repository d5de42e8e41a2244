/** Formats the release of an application for approval. */
import { isEqualJson } from '../../hash.ts';
import { SERVICES_NAMESPACE } from '../../services/kubernetes/objects.ts';
import { serviceContainersOf } from '../../services/kubernetes/shape.ts';
import { routingText } from '../service/roll.ts';
import { checkLines } from '../service/checks.ts';
import { formatMetricGateThreshold } from '../../services/spec/strategy.ts';
import { formatServiceInstanceRange } from '../../services/state/instances.ts';
import { printable } from '../../text/printable.ts';
import type { ObjectRef } from '../../zone/kubernetes/initial-resources.ts';
import { deploymentChecksOf, otherWorkloadChecks, runsHooksAfterChecks, routeChecksOf } from './checks.ts';
import { routeGuardOf } from './route-guard.ts';
import type { ReleasedService, ReleasePlan } from './plan.ts';
import {
  isIncomplete,
  startsNewPods,
  type DeploymentChange,
  type HookPhase,
  type LivePlan,
} from '../../applications/release.ts';
import { SYNTHETIC_USER_AGENT } from '../../services/health/route-guard.ts';
import { batchOf, batchSizesOf } from './batches.ts';
import { stayText } from '../../applications/way-back.ts';

export const objectLabel = ({ kind, name, namespace = SERVICES_NAMESPACE }: ObjectRef): string =>
  printable(`${kind} ${namespace === SERVICES_NAMESPACE ? '' : `${namespace}/`}${name}`);

const line = (verb: string, text: string): string => `  ${verb.padEnd(11)}${text}`;
const detail = (text: string): string => line('', `  ${text}`);
const list = (verb: string, labels: readonly string[], remark = ''): string[] =>
  labels.length === 0 ? [] : [line(verb, labels.join(', ') + remark)];
const podsText = (count: number): string => `${count} pod${count === 1 ? '' : 's'}`;

/** @param live `undefined` if the zone could not be asked */
export function formatReleasePlan(plan: ReleasePlan, live: LivePlan | undefined): string[] {
  const { application, removed } = plan.request;
  const changes = new Map(live?.deployments.map((one) => [one.service, one]));
  return [
    `application ${application}:`,
    ...(live?.isUnfinished ? [line('finish', 'removes what an earlier release has left')] : []),
    ...hookLines(live?.hooks.before),
    ...list(
      'create',
      live?.changes.filter(({ action }) => action === 'create').map(({ label }) => label) ?? [],
    ),
    ...(live?.changes ?? [])
      .filter(({ action }) => action !== 'create')
      .flatMap(({ action, label, lines }) => [line(action, label), ...lines.map(detail)]),
    ...hookLines(live?.hooks.after),
    ...(live ? hookOrderLines(plan, live) : []),
    ...list('delete', live?.deletions.filter(({ role }) => role !== 'copy').map(objectLabel) ?? []),
    ...list('leave', live?.kept ?? [], ', which may hold data'),
    ...(live?.spared ?? []).map(({ label, reason }) =>
      line('leave', `${label}, because ${printable(reason)}`),
    ),
    ...(live?.stays ?? []).map((one) => line('stays', stayText(one))),
    ...(live && isIncomplete(live)
      ? [
          detail(
            'a part of the later version keeps running, so the rollback deletes nothing, and ends as failed',
          ),
        ]
      : []),
    ...(live ? routeChecksOf(plan, live) : [])
      .flatMap(({ listed }) => listed)
      .map(({ skipped }) =>
        skipped
          ? line('skipped', `routes: ${skipped}`)
          : line('checks', 'routes: each route that works must keep working'),
      ),
    ...(live ? routeGuardLines(plan, live) : []),
    ...plan.services.flatMap((one) => serviceLines(plan, one, changes.get(one.service))),
    ...(live ? otherWorkloadChecks(plan, live) : []).flatMap((one) => [
      `${one.service}: Kubernetes starts its pods`,
      ...checkLines(one),
    ]),
    ...removed.map((one) => {
      const label = objectLabel({ ...one, apiVersion: 'apps/v1', kind: 'Deployment' });
      const stays = live?.spared.some((other) => other.label === label);
      return `${one.service}: ${stays ? 'deregister and drain' : 'deregister, drain and delete'} ${label}`;
    }),
    ...(plan.request.bundle === undefined ? (plan.ended ?? []) : []).map(
      (one) => `${one}: remove the application`,
    ),
    ...(live?.notes ?? []).map((note) => `note: ${note}`),
  ];
}

function routeGuardLines(plan: ReleasePlan, live: LivePlan): string[] {
  const guard = routeGuardOf(plan, live);
  if (typeof guard !== 'object')
    return guard ? [line('skipped', `the requests of the routes: ${guard}`)] : [];
  const hasRequests = guard.routes.some((one) => !one.getsNoSyntheticRequests);
  return [
    detail(
      `their requests are compared with the time before the release${hasRequests ? `, and the border sends GET requests of its own as ${SYNTHETIC_USER_AGENT}` : ''}`,
    ),
    ...guard.unjudged.map((name) => line('skipped', `the requests of ${name}: error_threshold is off`)),
    ...guard.outages.map(({ label, reason, recoverySeconds }) =>
      line(
        'outage',
        `${label}: ${reason}. The routes have ${recoverySeconds} s to answer again once it runs`,
      ),
    ),
  ];
}

const hookLines = (phase: HookPhase | undefined): string[] =>
  list('hooks', phase?.labels ?? [], ` (${phase?.event}); a rollback does not undo them`);

function hookOrderLines(plan: ReleasePlan, live: LivePlan): string[] {
  const { event, labels } = live.hooks.after;
  if (event !== 'post-upgrade' || labels.length === 0) return [];
  if (runsHooksAfterChecks(plan, live))
    return [detail('they run after all checks; if one fails, the old version returns and finds its changes')];
  return [
    detail('they run before the checks, so a failed check brings the old version back to their changes'),
    detail('"strategy.post_upgrade_hooks: after-checks" in a services file runs them last'),
  ];
}

function serviceLines(
  plan: ReleasePlan,
  one: ReleasedService,
  change: DeploymentChange | undefined,
): string[] {
  const { service, spec, version, definition, definedAs } = one;
  const { name = '', namespace } = spec.from ?? {};
  const label = objectLabel({ apiVersion: 'apps/v1', kind: 'Deployment', name, namespace });
  const isOnlyBehindIngress =
    change?.ingress && !definedAs && definition.scheme === 'tcp' && !definition.hostPort;
  const routing = [
    ...(isOnlyBehindIngress || isEqualJson(definition, definedAs)
      ? []
      : [line('routing', routingText(service, definition))]),
    ...list('ingress', change?.ingress?.routes ?? []),
  ];
  if (change?.method === 'none') return [`${service}: ${label} stays (${version})`, ...routing];
  return [
    `${service}: ${change?.method === 'install' ? 'start' : 'update'} ${label} (${version})`,
    line(
      'images',
      serviceContainersOf(spec)
        .map(({ image }) => printable(image))
        .join(', '),
    ),
    ...(change?.lines ?? []).map((text) => `  ${text}`),
    ...routing,
    ...(change ? [...rolloutLines(plan, one, change), ...batchLines(plan, one, change)] : []),
  ];
}

function rolloutLines(plan: ReleasePlan, one: ReleasedService, change: DeploymentChange): string[] {
  if (!startsNewPods(change)) return [line('rollout', 'no pod is replaced')];
  const checks = deploymentChecksOf(plan, one, change);
  const { gate, pauseSeconds, soakSeconds } = checks;
  const steps = checks.canary.map(({ percent, count }) =>
    percent === undefined ? podsText(count) : `${percent}% on ${podsText(count)}`,
  );
  const pause = pauseSeconds === undefined ? 'until a user approves' : `for ${pauseSeconds} s`;
  return [
    line('rollout', methodText(change, steps.length > 0)),
    ...list(
      'stop',
      change.numbered.map((range) => formatServiceInstanceRange(one.service, range)),
    ),
    ...(steps.length > 0 ? [line('canary', `${steps.join(', then ')}, ${pause}`)] : []),
    ...(gate ? [line('gate', `${gate.query} ${formatMetricGateThreshold(gate)}`)] : []),
    ...(one.spec.strategy?.on_failure === 'roll-back' ? [line('failure', 'rolls back without asking')] : []),
    line('soak', `${soakSeconds} s`),
    ...checkLines(checks),
  ];
}

function batchLines(plan: ReleasePlan, one: ReleasedService, change: DeploymentChange): string[] {
  const sizes = batchSizesOf(plan, one, change);
  if (sizes.length > 0)
    return [line('batches', `up to ${sizes.join(', then ')} of ${podsText(change.count)}`)];
  const isIgnored = change.method === 'kubernetes' && batchOf(plan, one) !== undefined;
  return isIgnored ? [line('batches', "none: the Deployment's strategy sets the pace")] : [];
}

function methodText({ method, reason, count, trialSize }: DeploymentChange, hasCanary: boolean): string {
  if (method === 'install') return `${podsText(count)}`;
  if (method === 'kubernetes')
    return `by Kubernetes, without a trial, because ${reason}; a failure puts the earlier template back`;
  const rest =
    trialSize < count ? `adopts the trial and replaces the other ${count - trialSize}` : 'adopts the trial';
  const ifFull = hasCanary
    ? "If the canary's pods do not fit, the release fails"
    : 'If no new pod fits, Kubernetes makes room within maxUnavailable';
  return `a trial of ${podsText(trialSize)} runs first, and the Deployment then ${rest}. ${ifFull}`;
}
