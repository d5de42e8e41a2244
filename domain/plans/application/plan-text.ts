/** Formats the release of an application for approval. */
import { isEqualJson } from '../../hash.ts';
import { SERVICES_NAMESPACE } from '../../services/kubernetes/objects.ts';
import { serviceContainersOf } from '../../services/kubernetes/shape.ts';
import { routingText } from '../service/roll.ts';
import { soakSecondsOf } from '../service/rollout-settings.ts';
import { formatMetricGateThreshold } from '../../services/spec/strategy.ts';
import { formatServiceInstanceRange } from '../../services/state/instances.ts';
import { printable } from '../../text/printable.ts';
import type { ObjectRef } from '../../zone/kubernetes/initial-resources.ts';
import { canaryStepsOf } from './canary.ts';
import type { ReleasedService, ReleasePlan } from './plan.ts';
import {
  startsNewPods,
  type DeploymentChange,
  type HookPhase,
  type LivePlan,
} from '../../applications/release.ts';
import { batchOf, batchSizesOf } from './batches.ts';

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
    ...list('delete', live?.deletions.filter(({ role }) => role !== 'copy').map(objectLabel) ?? []),
    ...list('leave', live?.kept ?? [], ', which may hold data'),
    ...plan.services.flatMap((one) => serviceLines(plan, one, changes.get(one.service))),
    ...removed.map(
      (one) =>
        `${one.service}: deregister, drain and delete ${objectLabel({ ...one, apiVersion: 'apps/v1', kind: 'Deployment' })}`,
    ),
    ...(live?.notes ?? []).map((note) => `note: ${note}`),
  ];
}

const hookLines = (phase: HookPhase | undefined): string[] =>
  list('hooks', phase?.labels ?? [], ` (${phase?.event}); a rollback does not undo them`);

function serviceLines(
  plan: ReleasePlan,
  one: ReleasedService,
  change: DeploymentChange | undefined,
): string[] {
  const { service, spec, version, definition, definedAs } = one;
  const { name = '', namespace } = spec.from ?? {};
  const label = objectLabel({ apiVersion: 'apps/v1', kind: 'Deployment', name, namespace });
  const routing = isEqualJson(definition, definedAs)
    ? []
    : [line('routing', routingText(service, definition))];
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
  const { gate, canary, on_failure: onFailure } = one.spec.strategy ?? {};
  const { options } = plan;
  const steps = canaryStepsOf(plan, one, change).map(({ percent, count }) =>
    percent === undefined ? podsText(count) : `${percent}% on ${podsText(count)}`,
  );
  const pause =
    canary?.pause_seconds === undefined ? 'until a user approves' : `for ${canary.pause_seconds} s`;
  return [
    line('rollout', methodText(change)),
    ...list(
      'stop',
      change.numbered.map((range) => formatServiceInstanceRange(one.service, range)),
    ),
    ...(steps.length > 0 ? [line('canary', `${steps.join(', then ')}, ${pause}`)] : []),
    ...(gate && !options.skipGate && !options.rollback
      ? [line('gate', `${gate.query} ${formatMetricGateThreshold(gate)}`)]
      : []),
    ...(options.rollback
      ? [line('rollback', 'no canary, metric gate or error check; --with-checks runs them')]
      : []),
    ...(onFailure === 'roll-back' ? [line('failure', 'rolls back without asking')] : []),
    line('soak', `${soakSecondsOf(one.spec.strategy, options)} s`),
  ];
}

function batchLines(plan: ReleasePlan, one: ReleasedService, change: DeploymentChange): string[] {
  const sizes = batchSizesOf(plan, one, change);
  if (sizes.length > 0)
    return [line('batches', `up to ${sizes.join(', then ')} of ${podsText(change.count)}`)];
  const isIgnored = change.method === 'kubernetes' && batchOf(plan, one) !== undefined;
  return isIgnored ? [line('batches', "none: the Deployment's strategy sets the pace")] : [];
}

function methodText({ method, reason, count, trialSize }: DeploymentChange): string {
  if (method === 'install') return `${podsText(count)}`;
  if (method === 'kubernetes')
    return `by Kubernetes, without a trial, because ${reason}; a failure puts the earlier template back`;
  const rest =
    trialSize < count ? `adopts the trial and replaces the other ${count - trialSize}` : 'adopts the trial';
  return `a trial of ${podsText(trialSize)} runs first, and the Deployment then ${rest}. If no new pod fits, Kubernetes makes room within maxUnavailable`;
}
