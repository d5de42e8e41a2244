/** Plans the change of one service: a roll to new instances, or an adjustment that keeps the running ones. */
import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, isEqualJson, sha256Hex } from '../../hash.ts';
import type { Placement } from '../../resources/service-placement.ts';
import {
  servicePodSettingsOf,
  serviceVersionOf,
  type HealthCheck,
  type ServiceDefinition,
} from '../../services/kubernetes/shape.ts';
import { assertNoMachineImpersonation } from '../../services/spec/machine-names.ts';
import { withDockerOptionsAsAttributes } from '../../services/spec/docker-options.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import { resolveInstanceCount } from '../../services/spec/strategy.ts';
import { formatContainerArgsAndEnv } from '../../services/spec/values.ts';
import { formatServiceInstanceRange } from '../../services/state/instances.ts';
import { committedVersionOf } from '../../services/state/committed.ts';
import {
  generationsOf,
  type Generation,
  type RecordedService,
  type RunningService,
} from '../../services/state/record.ts';
import { displayedSpecDifferences } from '../../services/spec/difference.ts';
import { placementNodesText, placementAfterScaling } from '../../services/spec/placement.ts';
import {
  assertServiceCanRun,
  routingDefinitionWithFqdns,
  desiredInstanceCount,
  desiredPlacement,
  minAvailableOf,
  planRoll,
  formatRollPlan,
  routingText,
  type RollPlan,
  type RollRequest,
} from './roll.ts';
import type { RollOptions } from '../../services/spec/roll-options.ts';
import { cumulativeRollBatchSizes } from './rollout-settings.ts';
import type { ZoneState } from '../../services/state/zone-state.ts';
import { refuseContainersInItsPlace } from '../../store/migrations/stateful-set-services.ts';
import { assertUsableNamespace } from '../../services/spec/namespace.ts';
import { isDeploymentNumber } from '../../discovery/deployment-pods.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';

/** The desired state of one service. */
export interface DesiredService {
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly options: RollOptions;
  readonly restart?: boolean;
  /** For the rollback of a Deployment: the other services of its application that go back with it. */
  readonly together?: ServicesSpec | undefined;
  /** For a queued change: its spec if the roll before it commits the spec whose `specHash` is `base`. */
  readonly ifCommitted?: { readonly base: string; readonly spec: ServiceSpec } | undefined;
}

export const specHash = (spec: ServiceSpec): string => sha256Hex(canonicalJson(spec));

/** A queued change builds on the roll before it only if that roll was committed. */
export const specOfQueuedChange = (
  { spec, ifCommitted }: DesiredService,
  recorded: RecordedService | undefined,
): ServiceSpec =>
  ifCommitted && recorded && ifCommitted.base === specHash(committedVersionOf(recorded).spec)
    ? ifCommitted.spec
    : spec;

/** The hash that is approved for a queued roll, whose plan cannot be computed until the roll before it ends. */
export const queuedChangeHash = (
  zone: string,
  { service, spec, options, restart = false, ifCommitted, together }: DesiredService,
): string =>
  sha256Hex(
    canonicalJson({
      queued: {
        zone,
        service,
        spec,
        options,
        restart,
        ...(ifCommitted && { ifCommitted }),
        ...(together && { together }),
      },
    }),
  );

export interface ChangeRequest extends RollRequest {
  /** Replace the instances even if they already have the right version. */
  readonly restart?: boolean;
  /** True if an earlier operation has left instances in a state that only a roll ends. */
  readonly isUnfinished?: boolean;
}

/**
 * Combines the zone's state and the desired service into the input of `planServiceChange`.
 *
 * @param running the recorded or observed instances; `undefined` if there are none
 */
export const buildChangeRequest = (
  zoneState: ZoneState,
  desired: DesiredService,
  running: RunningService | undefined,
): ChangeRequest => ({
  ...desired,
  zone: zoneState.zone,
  domain: zoneState.publicDomain ?? zoneState.domain,
  images: zoneState.images,
  hostVolumes: zoneState.hostVolumes,
  hasServicesAuthority: zoneState.hasServicesAuthority,
  isMonitored: zoneState.isMonitored,
  running: running?.generations.filter(({ first }) => !isDeploymentNumber(first)) ?? [],
  definedAs: running?.definition,
  specified: zoneState.recorded[desired.service]?.spec,
  committedVersion: zoneState.recorded[desired.service]?.committed?.version,
  isUnfinished:
    zoneState.recorded[desired.service]?.committed !== undefined ||
    running?.hasDeregisteredInstances === true,
  workers: zoneState.workers,
  pools: zoneState.pools,
  placedAt: zoneState.recorded[desired.service]?.placement,
});

/** A change that keeps a service's instances, apart from scaling up or down. Plain JSON. */
export interface InPlaceServiceChange {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  /** The running generation. */
  readonly runs: Generation;
  /** The desired number of instances. Those with the highest numbers are added or removed. */
  readonly count: number;
  /** The cumulative number of new instances after each batch; empty if none are added. */
  readonly batches: readonly number[];
  readonly health: HealthCheck;
  readonly definition: ServiceDefinition;
  readonly definedAs?: ServiceDefinition;
  /** The nodes that the service is assigned to. Absent if an earlier release left that to the Kubernetes scheduler. */
  readonly placement?: Placement;
  readonly placedAt?: Placement;
  /** The new disruption budget: how many instances must keep serving during evictions. */
  readonly minAvailable: number;
  readonly options: RollOptions;
  readonly hash: string;
}

export type ServiceChange = RollPlan | InPlaceServiceChange;

export const isRoll = (change: ServiceChange): change is RollPlan => 'next' in change;

/**
 * Plans the change of one service: a rolling update, or an in-place change that keeps the running instances.
 *
 * @returns `undefined` if the running service already matches the specification
 * @throws {InvalidInput} if the service cannot run in this zone
 */
export function planServiceChange(request: ChangeRequest): ServiceChange | undefined {
  const { service, spec, running, restart = false } = request;
  assertNoMachineImpersonation(service, spec);
  assertUsableNamespace(service, spec, request.specified);
  refuseContainersInItsPlace(request.zone, service, request.specified);
  const [only, ...others] = generationsOf(running).filter(({ count }) => count > 0);
  if (only === undefined || others.length > 0 || restart || request.isUnfinished) return planRoll(request);
  const stays = only.version === versionOf(spec) && (!request.placedAt || placementFor(request, only));
  return stays ? adjustment(request, only) : planRoll(request);
}

const versionOf = (spec: ServiceSpec): string => serviceVersionOf(servicePodSettingsOf(spec));

/** A placement that keeps the running instances on their nodes; `undefined` if one must move or none is recorded. */
const placementFor = (request: ChangeRequest, runs: Generation): Placement | undefined =>
  request.placedAt &&
  placementAfterScaling(
    request.placedAt,
    desiredPlacement(request),
    desiredInstanceCount(request.spec, request.workers) - runs.count,
  );

/** Like `planServiceChange`, but throws a `Conflict` error if the service already matches its specification. */
export function planServiceChangeOrThrow(request: ChangeRequest): ServiceChange {
  const change = planServiceChange(request);
  if (change) return change;
  const { zone, service, spec, running } = request;
  const [only] = running.filter(({ count }) => count > 0);
  const version = only?.version ?? versionOf(spec);
  const count = only?.count ?? 0;
  throw new ZonewrightError(
    'Conflict',
    `Cannot change "${service}" of ${zone}: ${count} instance${count > 1 ? 's' : ''} of version ${version} ${count > 1 ? 'are' : 'is'} already running: ${formatServiceInstanceRange(service, only ?? { first: 0, count })}`,
    { details: { zone, service, version, isUnchanged: true } },
  );
}

function adjustment(request: ChangeRequest, runs: Generation): InPlaceServiceChange | undefined {
  const { zone, service, spec, specified, definedAs, placedAt, options } = request;
  const count = desiredInstanceCount(spec, request.workers);
  const placement = placementFor(request, runs);
  const batch = options.batch ?? spec.strategy?.batch;
  // Scaling down is allowed even if the zone could no longer start this service.
  if (count > runs.count || count === 0) assertServiceCanRun(request);
  const definition = routingDefinitionWithFqdns(service, spec, request.domain);
  const isDefined = isEqualJson(definition, definedAs);
  if (count === runs.count && isDefined && isEqualJson(spec, specified)) return undefined;
  const plan = {
    zone,
    service,
    spec,
    runs,
    count,
    definition,
    options,
    batches:
      count > runs.count
        ? cumulativeRollBatchSizes(service, count - runs.count, batch && resolveInstanceCount(batch, count))
        : [],
    health: servicePodSettingsOf(spec).health,
    ...(definedAs === undefined ? {} : { definedAs }),
    ...(placement === undefined ? {} : { placement }),
    ...(placedAt === undefined ? {} : { placedAt }),
    minAvailable: minAvailableOf(spec, count),
  };
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

/** Returns the instances that an in-place change starts when scaling up. The count is 0 if it starts none. */
export const addedInstances = ({
  runs,
  count,
}: Pick<InPlaceServiceChange, 'runs' | 'count'>): Generation => ({
  ...runs,
  first: runs.first + runs.count,
  count: Math.max(0, count - runs.count),
});

/** Returns the instances that an in-place change stops when scaling down. */
export const removedInstances = ({
  runs,
  count,
}: Pick<InPlaceServiceChange, 'runs' | 'count'>): Generation => ({
  ...runs,
  first: runs.first + count,
  count: Math.max(0, runs.count - count),
});

/** An earlier version of zonewright can have built other pods from the same specification. */
const DEVIATION_NOTE =
  'note: the old instances differ from their recorded specification, and the new ones follow it exactly: they run as "user" (never root), volumes without ":rw" are read-only, and "docker_options", arguments and variables apply as written';

/** Formats a service's planned change for approval. It lists the differences from the committed version. */
export function serviceChangeText(change: ServiceChange, specified: ServiceSpec | undefined): string {
  const differences = displayedSpecDifferences(specified, change.spec).map((line) => `  ${line}`);
  if (isRoll(change)) {
    const deviates =
      specified !== undefined &&
      change.old.length > 0 &&
      change.old.every(({ version }) => version !== versionOf(specified));
    const values =
      specified === undefined || deviates
        ? formatContainerArgsAndEnv(withDockerOptionsAsAttributes(change.spec))
        : [];
    return [
      formatRollPlan(change),
      ...values.map((line) => `  ${line}`),
      ...differences,
      ...(deviates ? [`  ${DEVIATION_NOTE}`] : []),
    ].join('\n');
  }
  const { service, runs, minAvailable, spec, placement, definition, definedAs = definition } = change;
  const routing = routingText(service, definition);
  const more = addedInstances(change);
  const fewer = removedInstances(change);
  const stay = { ...runs, count: runs.count - fewer.count };
  return [
    `${service}: ${formatServiceInstanceRange(service, stay)} ${stay.count === 1 ? 'stays' : 'stay'} (${runs.version})`,
    ...(more.count > 0 ? [`  start      ${formatServiceInstanceRange(service, more)}`] : []),
    ...(fewer.count > 0
      ? [
          `  stop       ${formatServiceInstanceRange(service, fewer)}, drained for ${spec.drain_seconds} s at most`,
          '             unhealthy instances that stay are replaced before a healthy one stops',
        ]
      : []),
    ...(placement === undefined ? [] : [`  nodes      ${placementNodesText(placement)}`]),
    ...(routing === routingText(service, definedAs) ? [] : [`  routing    ${routing}`]),
    `  evictions  must leave ${minAvailable} serving`,
    ...differences,
  ].join('\n');
}
