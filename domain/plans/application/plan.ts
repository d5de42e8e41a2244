/** Groups the services that are Deployments into releases. A border then compares each release with the cluster. */
import {
  asDeployments,
  inStartOrder,
  keysOfSharedObjects,
  objectsOfStatefulSetService,
} from '../../store/migrations/stateful-set-services.ts';
import { assertUsableNamespace } from '../../services/spec/namespace.ts';
import { canonicalJson, isEqualJson, sha256Hex } from '../../hash.ts';
import type { ListedObject } from '../../resources/service-objects.ts';
import {
  servicePodSettingsOf,
  serviceVersionOf,
  type ServiceDefinition,
} from '../../services/kubernetes/shape.ts';
import { assertServiceCanRun, desiredInstanceCount, routingDefinitionWithFqdns } from '../service/roll.ts';
import type { RollOptions } from '../../services/spec/roll-options.ts';
import { buildChangeRequest, type DesiredService } from '../service/change.ts';
import type { ZoneState } from '../../services/state/zone-state.ts';
import {
  applicationOf,
  hasSameManifests,
  containersOf,
  objectKey,
  type ServiceDeployment,
} from '../../services/spec/deployment.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import type { DeploymentTarget, ReleaseRequest, RemovedDeployment } from '../../applications/release.ts';
import {
  assertHasDeployment,
  deploymentSpecOf,
  hasNoDeployment,
  isRouted,
} from '../../services/spec/without-deployment.ts';
import { InvalidInput } from '../../errors.ts';

export interface ReleasedService {
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly version: string;
  readonly definition: ServiceDefinition;
  readonly definedAs?: ServiceDefinition | undefined;
  /** True if the zone's record has this spec as committed. */
  readonly isRecorded: boolean;
}

/** Plain JSON. */
export interface ReleasePlan {
  readonly zone: string;
  readonly request: ReleaseRequest;
  /** The services that are Deployments. */
  readonly services: readonly ReleasedService[];
  /** Set if the manifests have no Deployment: the service that stands for the application. */
  readonly withoutDeployment?: ReleasedService;
  /** The services of that kind that end, because the application is removed or gets a Deployment. Absent if there are none. */
  readonly ended?: readonly string[];
  /** The application's services that are left out, although the objects beside them change. */
  readonly superseded: readonly string[];
  readonly options: RollOptions;
  /** Set if a service of the application turns them off, even one that is left out. */
  readonly hasNoSyntheticRequests?: true;
}

export interface ReleasesRequest {
  readonly ground: ZoneState;
  /** Services that are not Deployments are ignored. */
  readonly services: ServicesSpec;
  /** Recorded services to remove. Services that are not Deployments are ignored. */
  readonly removed?: readonly string[] | undefined;
  readonly options: RollOptions;
  /** Set if the services come from a file, whose other objects are applied even if they have not changed. */
  readonly isApply?: boolean | undefined;
  readonly prune?: boolean | undefined;
  readonly isRollback?: boolean | undefined;
  readonly restart?: boolean | undefined;
  /** By service, the number of pods in the zone that is being replaced. */
  readonly inheritedCounts?: Readonly<Record<string, number>> | undefined;
}

type Named = readonly [service: string, spec: ServiceSpec & { readonly from: ServiceDeployment }];

/** @throws {InvalidInput} if the zone cannot run a service */
export function planReleases(request: ReleasesRequest): ReleasePlan[] {
  const { recorded } = request.ground;
  const services = asDeployments(request.services, recorded);
  const named = Object.entries(services)
    .map(([service, spec]) => [service, withRecordedMarks(request, spec, recorded[service]?.spec)] as const)
    .filter((entry): entry is Named => applicationOf(entry[1]) !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  const removed = (request.removed ?? []).filter((service) => applicationOf(recorded[service]?.spec));
  const wanted = Map.groupBy(named, ([, spec]) => applicationOf(spec) ?? '');
  const going = Map.groupBy(removed, (service) => applicationOf(recorded[service]?.spec) ?? '');
  const applications = [...new Set([...wanted.keys(), ...going.keys()])].toSorted();
  return inStartOrder(applications, services).flatMap((application) => {
    // After "--only", the services of one application have different bundles. The latest bundle has the other objects.
    const groups = [...Map.groupBy(wanted.get(application) ?? [], ([, { from }]) => from.bundle).values()];
    const [latest = [], ...earlier] = groups.toSorted(
      (a, b) => Number(isSuperseded(a)) - Number(isSuperseded(b)),
    );
    return [
      planRelease(request, application, latest, going.get(application) ?? []),
      ...earlier.map((group) =>
        planRelease({ ...request, isApply: false }, application, group, [], 'deployments'),
      ),
    ];
  });
}

/** Only an apply makes a bundle the application's latest again. */
function withRecordedMarks(
  { isApply }: ReleasesRequest,
  spec: ServiceSpec,
  recorded: ServiceSpec | undefined,
): ServiceSpec {
  // Records of 0.5.0 lack this mark, which is no reason for a release.
  if (recorded && isEqualJson({ ...spec, from: { ...spec.from, overridesReplicas: undefined } }, recorded))
    return recorded;
  const staysSuperseded =
    !isApply && recorded?.from?.isSuperseded && recorded.from.bundle === spec.from?.bundle;
  return staysSuperseded && spec.from ? { ...spec, from: { ...spec.from, isSuperseded: true } } : spec;
}

const isSuperseded = (group: readonly Named[]): boolean => group.every(([, { from }]) => from.isSuperseded);

function scopeOf({ ground, isApply }: ReleasesRequest, group: readonly Named[]): ReleaseRequest['scope'] {
  if (group.some(([, { from }]) => from.isRestored)) return 'routing';
  if (group.some(([, spec]) => hasNoDeployment(spec))) return 'application';
  const hasNewBundle = group.some(
    ([service, { from }]) => !hasSameManifests(from, ground.recorded[service]?.spec.from),
  );
  // The autoscaler of a service that ran as StatefulSets must get its new target.
  const converts = group.some(
    ([service]) => objectsOfStatefulSetService(ground.recorded[service]).length > 0,
  );
  return (isApply || hasNewBundle || converts) && !isSuperseded(group) ? 'application' : 'deployments';
}

function planRelease(
  whole: ReleasesRequest,
  application: string,
  group: readonly Named[],
  pruned: readonly string[],
  scope = scopeOf(whole, group),
): ReleasePlan {
  const { ground, options, restart = false, isRollback = false } = whole;
  const { removed, ended } = servicesThatGo(whole, application, group, pruned);
  const covered = new Set([...group.map(([service]) => service), ...removed, ...ended]);
  const others = Object.entries(ground.recorded).filter(
    ([service, { spec }]) => applicationOf(spec) === application && !covered.has(service),
  );
  const { bundle, mapRegistry } = group[0]?.[1].from ?? {};
  const hasAllObjects = group.length === 0 || (scope === 'application' && !group[0]?.[1].from.isTemplateOnly);
  const deployments = group.filter(([, spec]) => !hasNoDeployment(spec));
  const only = group.find(([, spec]) => hasNoDeployment(spec));
  const services = deployments.map((entry) => releasedService(whole, entry));
  const staying = others.flatMap(([, { spec }]) => spec.from?.objects ?? []);
  const sharedObjects = objectsSharedWith(ground, covered);
  const request: ReleaseRequest = {
    application,
    bundle,
    ...(mapRegistry && { mapRegistry }),
    scope,
    deployments: deployments.map((entry) => targetOf(whole, entry, scope)),
    removed: removed.map((service) =>
      removedDeployment(service, deploymentSpecOf(ground.recorded[service]), staying),
    ),
    ...(only && { namespace: only[1].from.namespace }),
    isComplete: others.length === 0 && hasAllObjects,
    formerObjects: group.flatMap(([service]) => objectsOfStatefulSetService(ground.recorded[service])),
    ...(sharedObjects.length > 0 && { sharedObjects }),
    restart,
    isRollback,
    rules: { images: ground.images, hostVolumes: ground.hostVolumes },
    ...(ground.pools && !isRollback && { poolsScale: true }),
  };
  const superseded = others.filter(([, { spec }]) => scope === 'application' && spec.from?.bundle !== bundle);
  return {
    zone: ground.zone,
    request,
    services,
    ...(only && { withoutDeployment: serviceWithoutDeployment(whole, only) }),
    ...(ended.length > 0 && { ended }),
    ...([...group.map(([, spec]) => spec), ...others.map(([, { spec }]) => spec)].some(
      ({ strategy }) => strategy?.synthetic_requests === false,
    ) && { hasNoSyntheticRequests: true }),
    superseded: superseded.map(([service]) => service),
    options,
  };
}

/**
 * An application has either Deployments, or one service that stands for it. A release of one form ends the other.
 *
 * @throws {InvalidInput} if an apply would remove Deployments without `prune`
 */
function servicesThatGo(
  { ground: { recorded }, isApply, prune }: ReleasesRequest,
  application: string,
  group: readonly Named[],
  pruned: readonly string[],
): { readonly removed: string[]; readonly ended: string[] } {
  const own = Object.keys(recorded)
    .filter((service) => applicationOf(recorded[service]?.spec) === application)
    .toSorted();
  const runsDeployment = (service: string): boolean => deploymentSpecOf(recorded[service]) !== undefined;
  const losesAll = group.some(([, spec]) => hasNoDeployment(spec));
  const removed = (losesAll ? own : pruned).filter(runsDeployment);
  if (losesAll && isApply && !prune && removed.length > 0)
    throw new InvalidInput(`the manifests of "${application}"`, [
      {
        path: 'Deployments',
        value: 'none',
        expected: `all manifests of the application, which has ${removed.join(', ')}. To remove what they lack, pass --prune. To release them as another application, pass --application`,
      },
    ]);
  const stays = (service: string): boolean => group.some(([other]) => other === service);
  const ended = (group.length > 0 ? own : pruned).filter((one) => !runsDeployment(one) && !stays(one));
  return { removed, ended };
}

/** @throws {InvalidInput} if its name belongs to a service that runs as StatefulSets */
function serviceWithoutDeployment({ ground }: ReleasesRequest, [service, spec]: Named): ReleasedService {
  const recorded = ground.recorded[service];
  if (recorded && applicationOf(recorded.spec) !== applicationOf(spec))
    throw new InvalidInput(`service "${service}"`, [
      {
        path: 'from',
        value: 'manifests without a Deployment',
        expected: 'a name that no other service has. To replace that service, remove it first',
      },
    ]);
  assertUsableNamespace(service, spec);
  return {
    service,
    spec,
    version: spec.from.bundle.slice(0, 12),
    definition: routingDefinitionWithFqdns(service, spec, ground.domain),
    isRecorded: recorded?.committed === undefined && isEqualJson(spec, recorded?.spec),
  };
}

function releasedService({ ground, options }: ReleasesRequest, [service, spec]: Named): ReleasedService {
  const recorded = ground.recorded[service];
  const request = buildChangeRequest(ground, { service, spec, options }, undefined);
  const routed = recorded && isRouted(recorded) ? recorded : undefined;
  assertUsableNamespace(service, spec, routed?.spec);
  assertServiceCanRun(request);
  return {
    service,
    spec,
    version: serviceVersionOf(servicePodSettingsOf(spec)),
    definition: routingDefinitionWithFqdns(service, spec, request.domain),
    definedAs: routed?.definition,
    isRecorded: recorded?.committed === undefined && isEqualJson(spec, recorded?.spec),
  };
}

function targetOf(
  { ground, restart, inheritedCounts }: ReleasesRequest,
  [service, spec]: Named,
  scope: ReleaseRequest['scope'],
): DeploymentTarget {
  const { name, namespace, template, replicas, isTemplateOnly } = spec.from;
  const shape = servicePodSettingsOf(spec);
  const before = ground.recorded[service]?.spec.from;
  const onlyReplacesPods =
    before?.replicas === replicas && (restart || !isEqualJson(before?.template, template));
  return {
    service,
    name,
    namespace,
    version: serviceVersionOf(shape),
    images: Object.fromEntries(containersOf(template.spec).map((one) => [one.name, one.image])),
    replicas: spec.num_instances === 'all' ? desiredInstanceCount(spec, ground.workers) : replicas,
    ...(scope === 'deployments' && onlyReplacesPods && { keepsCount: true }),
    inheritedCount: inheritedCounts?.[service],
    port: shape.port,
    isPublished: shape.health.type !== 'none',
    isStatic: shape.static === true,
    hasCanary: spec.strategy?.canary !== undefined,
    maxSurge: spec.strategy?.surge,
    maxUnavailable: spec.strategy?.max_unavailable,
    ...(isTemplateOnly && { template }),
  };
}

/** @param staying the objects that the application's other Deployments use */
function removedDeployment(
  service: string,
  spec: ServiceSpec | undefined,
  staying: readonly ListedObject[],
): RemovedDeployment {
  const { name = '', namespace = '', objects = [] } = spec?.from ?? {};
  const needed = new Set(staying.map(objectKey));
  return { service, name, namespace, objects: objects.filter((one) => !needed.has(objectKey(one))) };
}

/** The objects that these services may share with other services that run as StatefulSets. */
function objectsSharedWith({ recorded }: ZoneState, services: ReadonlySet<string>): string[] {
  const namespaces = [...services].flatMap((service) => {
    const { namespace, objects = [] } = recorded[service]?.spec.from ?? {};
    return [namespace, ...objects.map((one) => one.namespace)];
  });
  const others = Object.entries(recorded).flatMap(([service, one]) => (services.has(service) ? [] : one));
  return keysOfSharedObjects(others, new Set(namespaces));
}

/** The services that a release records. Their strategies hold the settings of the whole application. */
export const recordedServicesOf = ({
  services,
  withoutDeployment,
}: ReleasePlan): readonly ReleasedService[] => (withoutDeployment ? [withoutDeployment] : services);

/** The services whose Deployment a release deletes, or whose whole application it removes. */
export const removedServicesOf = ({ request, ended = [] }: ReleasePlan): string[] => [
  ...request.removed.map(({ service }) => service),
  ...(request.bundle === undefined ? ended : []),
];

/** True if a release changes the zone's record or its routers, whatever the cluster holds. */
export const changesRecord = ({ services, request, withoutDeployment, ended }: ReleasePlan): boolean =>
  request.removed.length > 0 ||
  ended !== undefined ||
  withoutDeployment?.isRecorded === false ||
  services.some(
    ({ isRecorded, definition, definedAs }) => !isRecorded || !isEqualJson(definition, definedAs),
  );

/** The plan of `RollingServiceUpdate` for a Deployment. */
export interface ServiceReleasePlan {
  readonly releases: readonly ReleasePlan[];
  readonly hash: string;
}

export function planServiceRelease(
  ground: ZoneState,
  { service, spec, options, restart, together }: DesiredService,
): ServiceReleasePlan {
  if (restart) assertHasDeployment(service, spec, 'a restart');
  const services = { ...together, [service]: spec };
  const isRollback = together !== undefined || options.rollback;
  const releases = planReleases({ ground, services, options, restart, isRollback });
  return { releases, hash: sha256Hex(canonicalJson(releases)) };
}
