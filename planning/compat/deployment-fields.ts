/**
 * 0.4.0 ran Kubernetes manifests as StatefulSets. The JSON of a plan still describes each Deployment in the fields of a
 * StatefulSet's roll or adjustment.
 */
import { changesCluster, startsNewPods, type DeploymentChange } from '../../domain/applications/release.ts';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import { batchSizesOf } from '../../domain/plans/application/batches.ts';
import {
  changesRecord,
  recordedServicesOf,
  removedServicesOf,
  type ReleasedService,
} from '../../domain/plans/application/plan.ts';
import type { ServiceRemoval } from '../../domain/plans/service/apply.ts';
import type { InPlaceServiceChange } from '../../domain/plans/service/change.ts';
import {
  desiredInstanceCount,
  minAvailableOf,
  rollBudgetOf,
  type RollPlan,
} from '../../domain/plans/service/roll.ts';
import {
  rolloutChecksOf,
  soakSecondsOf,
  totalInstances,
} from '../../domain/plans/service/rollout-settings.ts';
import { serviceObjectsSchema } from '../../domain/resources/service-objects.ts';
import type { Placement } from '../../domain/resources/service-placement.ts';
import { servicePodSettingsOf } from '../../domain/services/kubernetes/shape.ts';
import { applicationOf } from '../../domain/services/spec/deployment.ts';
import { specDifferenceLines } from '../../domain/services/spec/difference.ts';
import { ALL_WORKERS_GROUP } from '../../domain/services/spec/placement.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import type { Generation, RecordedService } from '../../domain/services/state/record.ts';
import { committedSpecOf, type ZoneState } from '../../domain/services/state/zone-state.ts';
import type { ComparedRelease, ComparedReleases } from '../applications/live-plan.ts';
import { withSoakOption, type withDeprecatedApplyFields } from './json-fields.ts';

type RollOnly = 'old' | 'next' | 'object' | 'budget' | 'batches' | 'least';
type CommonFields = Omit<RollPlan, RollOnly> & { readonly change: DeploymentChange | undefined };
type DeploymentRoll = CommonFields &
  Omit<RollPlan, 'object' | 'least'> & { readonly object: object; readonly least?: number };
type DeploymentAdjustment = CommonFields & InPlaceServiceChange;
export type DeploymentFields = DeploymentRoll | DeploymentAdjustment;

/** The scheduler places a Deployment's pods, so it has no assigned nodes. */
const anyNode = (): Placement => ({ group: ALL_WORKERS_GROUP, nodes: {} });

/** `service show`: adds `placement` for a Deployment. */
export const deploymentPlacementField = ({
  spec,
}: Pick<RecordedService, 'spec'>): { readonly placement?: Placement } =>
  applicationOf(spec) === undefined ? {} : { placement: anyNode() };

const podsOf = (version: string, count: number): Generation => ({
  generation: WHOLE_DEPLOYMENT,
  first: WHOLE_DEPLOYMENT,
  version,
  count,
});

const formerObjectsField = (recorded: RecordedService | undefined): Pick<RollPlan, 'former'> =>
  recorded?.spec.from ? { former: serviceObjectsSchema.parse(recorded.spec.from) } : {};

/** An application without a Deployment is described as the adjustment of a service without pods. */
const changeWithoutPods = (
  plan: ComparedRelease['plan'],
  { service }: ReleasedService,
  live: ComparedRelease['live'],
): DeploymentChange => ({
  service,
  method: live && !changesCluster(live) && !changesRecord(plan) ? 'none' : 'apply',
  lines: [],
  hash: '',
  count: 0,
  formerCount: 0,
  trialSize: 0,
  numbered: [],
});

/** One entry for each service of the releases. */
export const deploymentFields = (
  { releases, hash }: ComparedReleases,
  zoneState: ZoneState,
): DeploymentFields[] =>
  releases.flatMap(({ plan, live }) =>
    recordedServicesOf(plan).map((one, at) => {
      const change = plan.withoutDeployment ? changeWithoutPods(plan, one, live) : live?.deployments[at];
      const common = { ...commonFields(plan, one, zoneState), change, hash };
      const sizes = change ? batchSizesOf(plan, one, change) : [];
      return withSoakOption(
        change === undefined || startsNewPods(change)
          ? asRoll(common, one, sizes, zoneState)
          : asAdjustment(common, one, sizes, change),
      );
    }),
  );

function commonFields(
  { zone, options }: ComparedRelease['plan'],
  { service, spec, definition, definedAs }: ReleasedService,
  { recorded }: ZoneState,
): Omit<CommonFields, 'change' | 'hash'> {
  const before = recorded[service];
  return {
    service,
    zone,
    spec,
    shape: servicePodSettingsOf(spec),
    definition,
    ...(definedAs && { definedAs }),
    ...formerObjectsField(before),
    placement: anyNode(),
    ...(before && { placedAt: before.placement ?? anyNode() }),
    options,
    drainSeconds: spec.drain_seconds,
    soakSeconds: soakSecondsOf(spec.strategy, options),
  };
}

function asRoll(
  common: CommonFields,
  { version }: ReleasedService,
  sizes: readonly number[],
  zoneState: ZoneState,
): DeploymentRoll {
  const { service, spec, options, change } = common;
  const before = zoneState.recorded[service];
  const count = change?.count ?? spec.from?.replicas ?? desiredInstanceCount(spec, zoneState.workers);
  const formerCount = change?.formerCount ?? totalInstances(before?.generations ?? []);
  const old = formerCount > 0 ? [podsOf(before?.version ?? version, formerCount)] : [];
  return {
    ...common,
    ...rolloutChecksOf({
      strategy: spec.strategy,
      options,
      count,
      old: change?.method === 'kubernetes' ? [] : old,
    }),
    old,
    next: podsOf(version, count),
    object: deploymentOutline(spec, count),
    budget: rollBudgetOf(spec, count, old),
    batches: [...new Set([...sizes, change?.trialSize || count, count])],
    ...(change?.maxUnavailable !== undefined && { least: Math.max(0, count - change.maxUnavailable) }),
  };
}

function asAdjustment(
  common: CommonFields,
  { version }: ReleasedService,
  sizes: readonly number[],
  { count, formerCount }: DeploymentChange,
): DeploymentAdjustment {
  return {
    ...common,
    runs: podsOf(version, formerCount),
    count,
    batches: [...new Set([...sizes, count])].map((size) => size - formerCount).filter((added) => added > 0),
    health: common.shape.health,
    minAvailable: minAvailableOf(common.spec, count),
  };
}

/** The rest of the Deployment is in the encrypted manifests. */
const deploymentOutline = ({ from }: ServiceSpec, replicas: number): object => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: from?.name, namespace: from?.namespace },
  spec: { replicas, template: from?.template },
});

type NumberedPlan = ReturnType<typeof withDeprecatedApplyFields>;
type PlanWithDeployments = Omit<NumberedPlan, 'rolls'> & {
  readonly rolls: readonly (NumberedPlan['rolls'][number] | DeploymentRoll)[];
};

/** `service plan`: lists the Deployments among the other services too, and adds `live` to each release. */
export function withDeployments(
  plan: NumberedPlan,
  compared: ComparedReleases,
  zoneState: ZoneState,
): PlanWithDeployments {
  const { releases, hash } = compared;
  const { changed = [], unchanged = [] } = Object.groupBy(
    deploymentFields(compared, zoneState),
    ({ change }) => (change?.method === 'none' ? 'unchanged' : 'changed'),
  );
  const removed = releases.flatMap((one) => removedServicesOf(one.plan));
  const gone = [...removed, ...(plan.left ?? [])].map((service): ServiceRemoval => {
    const recorded = zoneState.recorded[service];
    return { service, generations: recorded?.generations ?? [], ...formerObjectsField(recorded) };
  });
  const changes = changed.map(
    ({ service, spec }) => [service, specDifferenceLines(committedSpecOf(zoneState, service), spec)] as const,
  );
  return {
    ...plan,
    hash,
    rolls: [...plan.rolls, ...changed.filter((one) => 'next' in one)],
    adjustments: [...plan.adjustments, ...changed.filter((one) => 'runs' in one)],
    unchanged: [...plan.unchanged, ...unchanged.map(({ service }) => service)],
    placements: {
      ...plan.placements,
      ...Object.fromEntries(unchanged.map((one) => [one.service, one.placement])),
    },
    changes: { ...plan.changes, ...Object.fromEntries(changes) },
    gone: [...plan.gone, ...gone],
    ...(releases.length > 0 && { releases: releases.map((one) => ({ ...one.plan, live: one.live })) }),
  };
}
