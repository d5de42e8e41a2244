import { InvalidInput } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { Placement } from '../../resources/service-placement.ts';
import {
  rolloutSettingsOf,
  rolloutSettingsText,
  assertMetricGateHasPrometheus,
  totalInstances,
  type RolloutSettings,
} from './rollout-settings.ts';
import { formatServiceCredential } from '../../services/spec/credentials.ts';
import { assertNoServiceCredentials } from '../../services/kubernetes/node-mounts.ts';
import { formatServiceInstanceRange } from '../../services/state/instances.ts';
import { formatSecretsForPlan } from '../../services/spec/oauth2.ts';
import { statefulSet } from '../../services/kubernetes/objects.ts';
import {
  ALL_WORKERS_GROUP,
  workerNodesInGroup,
  placementNodesText,
  placeService,
  formatPlacementChangeNote,
  type WorkerNode,
} from '../../services/spec/placement.ts';
import { generationsOf, type Generation } from '../../services/state/record.ts';
import { assertSecretVersions } from '../../services/state/secret-versions.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import {
  serviceDefinitionOf,
  servicePodSettingsOf,
  serviceVersionOf,
  type ServiceDefinition,
  type ServicePodSettings,
  serviceContainersOf,
} from '../../services/kubernetes/shape.ts';
import { resolveInstanceCount } from '../../services/spec/strategy.ts';
import { assertZoneAllows, type ZoneRules } from '../../services/spec/zone-rules.ts';
import type { DeploymentName } from '../../applications/release.ts';
import type { RollOptions } from '../../services/spec/roll-options.ts';
import { scalingGroupOf, whyServiceNeedsNamedNodes } from '../../services/spec/scaling-groups.ts';
import type { WorkerPool } from '../../zone/spec/machine-fields.ts';
import { poolScales } from '../../zone/spec/pool-size.ts';
import { checkLines, planChecks, type ServiceChecks } from './checks.ts';

export interface RollRequest extends ZoneRules {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  /** The DNS domain under which the service's public host names are created. */
  readonly domain: string;
  /** The running generations, in any order. Instance numbers may have gaps. */
  readonly running: readonly Generation[];
  /** The service's current routing definition; absent for a new service. */
  readonly definedAs?: ServiceDefinition | undefined;
  /** Workers of the zone. */
  readonly workers: readonly WorkerNode[];
  /** The zone's pools. Absent if none of them scales. */
  readonly pools?: readonly WorkerPool[] | undefined;
  /** The current placement, if it is known. */
  readonly placedAt?: Placement | undefined;
  readonly options: RollOptions;
  /** The specification that was applied last, if it is known. */
  readonly specified?: ServiceSpec | undefined;
  /** The last committed version, if an unfinished roll has started another. */
  readonly committedVersion?: string | undefined;
  /** True if the zone has a services CA, which services with credentials need. */
  readonly hasServicesAuthority?: boolean | undefined;
  /** True if the zone has its own Prometheus, which metric gates use by default. */
  readonly isMonitored?: boolean | undefined;
}

/** Everything about one roll, decided before anything changes. Plain JSON. */
export interface RollPlan extends RolloutSettings {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly shape: ServicePodSettings;
  /** The generations to stop; empty for a new service. */
  readonly old: readonly Generation[];
  readonly next: Generation;
  /** Set if the service has been a Deployment, which is deleted at the commit. */
  readonly replaces?: DeploymentName & { readonly application: string };
  readonly placement: Placement;
  readonly placedAt?: Placement;
  /** The StatefulSet of the new generation, as it is sent to Kubernetes. */
  readonly object: ReturnType<typeof statefulSet>;
  /** How many instances must keep serving during evictions: while both generations run, and afterwards. */
  readonly budget: { readonly during: number; readonly after: number };
  readonly definition: ServiceDefinition;
  readonly definedAs?: ServiceDefinition;
  readonly drainSeconds: number;
  readonly options: RollOptions;
  readonly hash: string;
}

/** The desired number of instances. */
export const desiredInstanceCount = (
  { num_instances: wanted, scheduling_group: group }: ServiceSpec,
  workers: readonly WorkerNode[],
): number => (wanted === 'all' ? workerNodesInGroup(workers, group).length : wanted);

/** Returns the worker nodes that a service's specification assigns it to. */
export function desiredPlacement({ service, spec, workers, pools, placedAt }: RollRequest): Placement {
  const { scheduling_group: group = ALL_WORKERS_GROUP } = spec;
  const wanted = { group, count: desiredInstanceCount(spec, workers) };
  const scaling = scalingGroupOf(pools, group);
  if (scaling === undefined) return placeService(service, workers, wanted);
  const nodes = placedAt?.group === group ? placedAt.nodes : {};
  return whyServiceNeedsNamedNodes(spec) === undefined
    ? { group, nodes, anyNode: { tolerations: scaling.tolerations } }
    : // A node that has joined on demand must not draw a service away from its data.
      placeService(service, workers, wanted, nodes);
}

/**
 * Plans to replace all instances of a service. The new ones are numbered from the highest number in use.
 *
 * @throws {InvalidInput} if the service cannot run in this zone
 */
export function planRoll(request: RollRequest): RollPlan {
  const { zone, service, spec, running, workers, options, definedAs, placedAt } = request;
  assertServiceCanRun(request);
  const shape = servicePodSettingsOf(spec);
  const count = desiredInstanceCount(spec, workers);
  const placement = desiredPlacement(request);
  const version = serviceVersionOf(shape);
  const old = generationsOf(running)
    .filter((one) => one.count > 0)
    .toSorted((a, b) => a.first - b.first);
  const next: Generation = {
    generation: Math.max(0, ...running.map(({ generation }) => generation)) + 1,
    version,
    first: highestInstanceNumber(running) + 1,
    count,
  };
  const plan = {
    zone,
    service,
    spec,
    ...replacedDeployment(request),
    shape,
    old,
    next,
    placement,
    ...(placedAt === undefined ? {} : { placedAt }),
    object: statefulSet({ service, ...next, shape, placement }),
    budget: rollBudgetOf(spec, count, old),
    definition: routingDefinitionWithFqdns(service, spec, request.domain),
    ...(definedAs === undefined ? {} : { definedAs }),
    drainSeconds: spec.drain_seconds,
    ...rolloutSettingsOf({
      service,
      strategy: spec.strategy,
      options,
      count,
      old: inStopOrder(old, request),
    }),
    options,
  };
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

function replacedDeployment({ service, specified }: RollRequest): Pick<RollPlan, 'replaces'> {
  const { application, name = '', namespace = '' } = specified?.from ?? {};
  return application === undefined ? {} : { replaces: { application, service, name, namespace } };
}

/** A roll with limited surge stops a rejected version before the committed version, which has the traffic. */
const inStopOrder = (old: readonly Generation[], { committedVersion }: RollRequest): Generation[] =>
  old.toSorted((a, b) => Number(a.version === committedVersion) - Number(b.version === committedVersion));

/** The highest instance number in use, or 0. */
export const highestInstanceNumber = (running: readonly Pick<Generation, 'first' | 'count'>[]): number =>
  Math.max(0, ...running.map(({ first, count }) => first + count - 1));

/** The disruption budget: how many instances must keep serving during evictions. */
export const minAvailableOf = ({ min_available: wanted }: ServiceSpec, count: number): number =>
  resolveInstanceCount(wanted ?? count, count);

export function rollBudgetOf(
  spec: ServiceSpec,
  count: number,
  old: readonly Generation[],
): RollPlan['budget'] {
  const after = minAvailableOf(spec, count);
  return { during: old.length === 0 ? after : Math.min(after, totalInstances(old)), after };
}

/** Returns a service's routing definition with full host names. Its own name is omitted, as that is always routed. */
export function routingDefinitionWithFqdns(
  service: string,
  spec: ServiceSpec,
  domain: string,
): ServiceDefinition {
  const definition = serviceDefinitionOf(spec, servicePodSettingsOf(spec));
  const others = definition.publicNames.filter((name) => name !== service);
  return { ...definition, publicNames: others.map((name) => `${name}.${domain}`) };
}

/** @throws {InvalidInput} if the service has no node to run on, or uses something that the zone does not allow */
export function assertServiceCanRun(request: RollRequest): void {
  const { zone, service, spec } = request;
  const { hasServicesAuthority = false, isMonitored = false } = request;
  assertZoneAllows(service, spec, request);
  if (!hasServicesAuthority) assertNoServiceCredentials(zone, service, spec);
  assertSecretVersions(service, spec);
  if (!isMonitored) assertMetricGateHasPrometheus(service, spec.strategy);
  assertEnoughWorkers(request);
}

/** Says how clients reach a service. */
export function routingText(service: string, definition: ServiceDefinition): string {
  const names = [service, ...definition.publicNames].join(', ');
  const reached =
    definition.scheme !== 'tcp'
      ? `${definition.scheme.toUpperCase()}${definition.proxy?.http2 ? '/2' : ''} by name (${names})${definition.proxy?.isDefault ? ' and by default' : ''}${definition.signIn ? ' for signed-in users' : ''}, port ${definition.port} of instances`
      : definition.hostPort === undefined
        ? 'not published'
        : `TCP port ${definition.hostPort}`;
  return `${reached}${definition.workerPort === undefined ? '' : `; port ${definition.workerPort} of all worker nodes`}`;
}

export const rollChecksOf = (plan: RollPlan): ServiceChecks =>
  planChecks({
    ...plan,
    options: { ...plan.options, soakSeconds: plan.soakSeconds },
    count: plan.next.count,
    room: plan.next.count,
    isFirst: plan.old.length === 0,
  });

/** Formats a roll's plan for approval. */
export function formatRollPlan(plan: RollPlan): string {
  const { service, spec, shape, old, next, placement, placedAt } = plan;
  const { budget, definition, drainSeconds, soakSeconds } = plan;
  const from = old.map((one) => `${formatServiceInstanceRange(service, one)} (${one.version})`).join(', ');
  return [
    `${service}: ${old.length === 0 ? 'start' : `replace ${from} by`} ${formatServiceInstanceRange(service, next)} (${next.version})`,
    shape.unit
      ? `  unit       ${service}@.service of the machines' image`
      : `  images     ${serviceContainersOf(spec)
          .map(({ image }) => image)
          .join(', ')}`,
    `  nodes      ${placementNodesText(placement)}${formatPlacementChangeNote(placement, placedAt)}`,
    `  routing    ${routingText(service, definition)}`,
    ...(shape.static ? ['  static     routers keep instances that fail their health check'] : []),
    ...spec.service_credentials.map(
      (one) => `  keys       ${formatServiceCredential(one)}, generated on each node`,
    ),
    ...formatSecretsForPlan(spec).map((line) => `  ${line}`),
    ...rolloutSettingsText(plan).map((line) => `  ${line}`),
    ...checkLines(rollChecksOf(plan)),
    ...(plan.replaces
      ? [`  delete     Deployment ${plan.replaces.name}; the other objects of its application stay`]
      : []),
    `  evictions  must leave ${budget.after} serving${budget.after < next.count ? '' : ': draining a node will ask for confirmation first; lower min_available to allow evictions'}`,
    `  drain      ${drainSeconds} s, soak ${soakSeconds} s`,
  ].join('\n');
}

/** @throws {InvalidInput} if the service has no eligible worker node, or too few for `one_per_node` */
function assertEnoughWorkers({ service, spec, workers, pools }: RollRequest): void {
  const { scheduling_group: group, num_instances: value, one_per_node: isAlone } = spec;
  const count = desiredInstanceCount(spec, workers);
  const scaling = scalingGroupOf(pools, group);
  const whyNamed = scaling && whyServiceNeedsNamedNodes(spec);
  const eligible = Math.max(
    workerNodesInGroup(workers, group).length,
    scaling && !whyNamed ? scaling.maxNodes : 0,
  );
  const path = `${service}.${eligible === 0 && group !== undefined ? 'scheduling_group' : 'num_instances'}`;
  const refuse = (given: unknown, expected: string): never => {
    throw new InvalidInput(`service "${service}"`, [{ path, value: given, expected }]);
  };
  if (eligible > 0 && isAlone && count > eligible)
    refuse(value, `at most ${eligible}, the number of eligible worker nodes, because one_per_node is set`);
  if (eligible > 0) return;
  if (whyNamed)
    refuse(group ?? value, `a pool with a "min" of at least 1: no pool grows for a service that ${whyNamed}`);
  if (group === undefined) refuse(value, 'a zone with workers');
  const groups = [
    ...new Set([...workers, ...(pools ?? []).filter(poolScales)].flatMap((one) => one.groups)),
  ].toSorted();
  const known = groups.length > 0 ? `one of ${groups.join(', ')}` : '"workers[].groups" of the zone file';
  refuse(group, `a group that has worker nodes: ${known}`);
}
