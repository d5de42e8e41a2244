import { canonicalJson, sha256Hex } from '../../hash.ts';
import {
  buildChangeRequest,
  serviceChangeText,
  isRoll,
  planServiceChange,
  type InPlaceServiceChange,
  type ServiceChange,
} from './change.ts';
import { specDifferenceLines } from '../../services/spec/difference.ts';
import { routingClaimsByService, assertNamesAndPortsFree } from './name-conflicts.ts';
import { resolveEndpoints } from '../../services/spec/endpoints.ts';
import { committedSpecOf, type ZoneState } from '../../services/state/zone-state.ts';
import { formatServiceInstanceRange } from '../../services/state/instances.ts';
import { placementNodesText } from '../../services/spec/placement.ts';
import type { Placement } from '../../resources/service-placement.ts';
import type { Generation, RunningService } from '../../services/state/record.ts';
import type { RollPlan } from './roll.ts';
import type { RollOptions } from '../../services/spec/roll-options.ts';
import { serviceSpecWarnings } from '../../services/kubernetes/shape.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import {
  objectsOfRemovedService,
  type ObjectsOfRemovedService,
} from '../../store/migrations/stateful-set-services.ts';
import { objectLabel } from '../application/plan-text.ts';
import { planReleases, type ReleasePlan, type ReleasesRequest } from '../application/plan.ts';
import { applicationOf } from '../../services/spec/deployment.ts';
import { hasNoDeployment } from '../../services/spec/without-deployment.ts';

export interface ServiceRemoval {
  readonly service: string;
  readonly generations: readonly Generation[];
  /** Set if the service runs Kubernetes manifests as StatefulSets. */
  readonly objects?: ObjectsOfRemovedService;
}

/** The changes that make a zone's services match a file. Plain JSON. */
export interface ApplyPlan {
  readonly zone: string;
  readonly rolls: readonly RollPlan[];
  readonly adjustments: readonly InPlaceServiceChange[];
  /** The services that are Deployments, by application. Absent if there are none. */
  readonly releases?: readonly ReleasePlan[];
  /** The Deployments that are not in the file, and stay because `prune` is not set. Absent if there are none. */
  readonly left?: readonly string[];
  readonly unchanged: readonly string[];
  /** The placements of unchanged services, if they are known. */
  readonly placements: Readonly<Record<string, Placement>>;
  /** Notes about attributes that have no effect or a surprising one, by service. */
  readonly notes: Readonly<Record<string, readonly string[]>>;
  /** How the specification of each changed service differs from the one that was applied last. */
  readonly changes: Readonly<Record<string, readonly string[]>>;
  /** Running services that are not in the file. They are removed only with `prune`. */
  readonly gone: readonly ServiceRemoval[];
  readonly prune: boolean;
  readonly hash: string;
}

/** A plan reduced to the names of its services. */
export interface ApplyOutline {
  readonly rolls: readonly string[];
  readonly adjustments: readonly string[];
  readonly unchanged: readonly string[];
  readonly gone: readonly string[];
  /** The application of each release, if there are any. */
  readonly releases?: readonly string[];
  readonly left?: readonly string[];
  readonly hash: string;
}

/**
 * The hash that a user approves. It leaves out the services that the apply only reports as not in the file, because other
 * teams change them at any time.
 */
const hashOfChanges = ({ left: _left, ...plan }: Omit<ApplyPlan, 'hash'>): string =>
  sha256Hex(canonicalJson({ ...plan, gone: plan.prune ? plan.gone : [] }));

/** True if two plans of an apply differ at most in services that it leaves alone. */
export function appliesSameChanges(stored: string, fresh: object): boolean {
  const hashOf = (plan: object) => (plan as { outline?: ApplyOutline }).outline?.hash;
  return hashOf(fresh) !== undefined && hashOf(fresh) === hashOf(JSON.parse(stored) as object);
}

export const summarizeApplyPlan = (plan: ApplyPlan): ApplyOutline => {
  const { rolls, adjustments, unchanged, gone, releases, left, hash } = plan;
  const names = (parts: readonly { readonly service: string }[]) => parts.map(({ service }) => service);
  return {
    rolls: names(rolls),
    adjustments: names(adjustments),
    unchanged,
    gone: names(gone),
    hash,
    ...(left && { left }),
    ...(releases && { releases: releases.map(({ request }) => request.application) }),
  };
};

/** Returns the names of the services that a plan changes. */
export const changedServices = ({ rolls, adjustments, gone }: ApplyOutline, prune: boolean): string[] => [
  ...rolls,
  ...adjustments,
  ...(prune ? gone : []),
];

export interface ApplyRequest {
  readonly ground: ZoneState;
  readonly services: ServicesSpec;
  readonly running: Readonly<Record<string, RunningService>>;
  readonly options: RollOptions;
  readonly prune: boolean;
  /** The services to plan. Default: all. */
  readonly only?: readonly string[] | undefined;
  readonly inheritedCounts?: ReleasesRequest['inheritedCounts'];
}

/**
 * Plans the changes that make a zone's services match `services.yml`.
 *
 * @throws {InvalidInput} if a service has no node to run on, or claims a name or port that is in use
 */
export function planApply(request: ApplyRequest): ApplyPlan {
  const { ground: zoneState, running, options, prune, only } = request;
  const services = resolveEndpoints(zoneState, request.services);
  const isSelected = (service: string) => only === undefined || only.includes(service);
  const rolls: RollPlan[] = [];
  const adjustments: InPlaceServiceChange[] = [];
  const unchanged: string[] = [];
  const named = Object.entries(services).filter(([service]) => isSelected(service));
  const numbered = named.filter(([, { from }]) => from === undefined);
  for (const [service, spec] of numbered.toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const change = planServiceChange(
      buildChangeRequest(zoneState, { service, spec, options }, running[service]),
    );
    if (change === undefined) unchanged.push(service);
    else if (isRoll(change)) rolls.push(change);
    else adjustments.push(change);
  }
  const missing = Object.entries(running).filter(
    ([service, { generations }]) =>
      isSelected(service) && generations.length > 0 && !Object.hasOwn(services, service),
  );
  const isDeployment = (service: string): boolean =>
    applicationOf(zoneState.recorded[service]?.spec) !== undefined;
  const left = leftDeployments(request);
  const releases = planReleases({
    ...request,
    services: Object.fromEntries(named),
    removed: prune ? left : [],
    isApply: true,
  });
  assertClaimsFree(request, [...rolls, ...adjustments, ...releases.flatMap((one) => one.services)]);
  const gone = removalsOf(
    zoneState,
    missing.filter(([service]) => !isDeployment(service)),
  );
  const plan = {
    zone: zoneState.zone,
    rolls,
    adjustments,
    ...(releases.length > 0 && { releases }),
    ...(!prune && left.length > 0 && { left }),
    unchanged,
    gone,
    prune,
    placements: placementsOf(zoneState, unchanged),
    notes: notesOf(request, Object.fromEntries(named), [...rolls, ...adjustments]),
    changes: Object.fromEntries(
      [...rolls, ...adjustments].map(({ service, spec }) => [
        service,
        specDifferenceLines(committedSpecOf(zoneState, service), spec),
      ]),
    ),
  };
  return { ...plan, hash: hashOfChanges(plan) };
}

const hasServiceOf = (services: ServicesSpec, application: string | undefined): boolean =>
  Object.values(services).some((spec) => applicationOf(spec) === application);

/** The Deployments that `prune` removes. An application that was applied by itself is not part of a services file. */
const leftDeployments = ({
  ground,
  services,
  only,
}: Pick<ApplyRequest, 'ground' | 'services' | 'only'>): string[] =>
  Object.entries(ground.recorded)
    .filter(([service, { spec }]) => applicationOf(spec) !== undefined && !Object.hasOwn(services, service))
    .filter(([, { spec }]) => !hasNoDeployment(spec) || !hasServiceOf(services, applicationOf(spec)))
    .filter(([service, { spec }]) => only?.includes(service) ?? spec.from?.isInServicesFile)
    .map(([service]) => service)
    .toSorted();

/** The services are removed in this order, so the last of them deletes the objects that they share. */
function removalsOf({ recorded }: ZoneState, missing: readonly [string, RunningService][]): ServiceRemoval[] {
  const sorted = missing.toSorted(([a], [b]) => (a < b ? -1 : 1));
  const names = sorted.map(([service]) => service);
  return sorted.map(([service, { generations }], at) => {
    const objects = objectsOfRemovedService(service, recorded, names.slice(0, at));
    return { service, generations, ...(objects && { objects }) };
  });
}

type Claiming = Pick<ServiceChange, 'service' | 'definition'>;

function assertClaimsFree({ ground, running }: ApplyRequest, changes: readonly Claiming[]): void {
  const claimsOf = (some: readonly Claiming[]) =>
    Object.fromEntries(some.map(({ service, definition }) => [service, definition]));
  const planned = claimsOf(changes);
  assertNamesAndPortsFree(ground.zone, planned, routingClaimsByService({ ...ground.recorded, ...running }));
  // Validating the file has compared all claims within it, except the ports that `docker_options` publish.
  const withHostPort = changes.filter(({ definition }) => definition.workerPort !== undefined);
  assertNamesAndPortsFree(ground.zone, claimsOf(withHostPort), planned);
}

/** The notes of each service that has any. */
function notesOf(
  { ground }: ApplyRequest,
  services: ServicesSpec,
  changes: readonly ServiceChange[],
): ApplyPlan['notes'] {
  const closed = changes.flatMap(({ service, definition: { hostPort } }) =>
    hostPort === undefined || ground.publicPorts.includes(hostPort) ? [] : [[service, hostPort] as const],
  );
  const ports = new Map(closed);
  const all = Object.entries(services).map(([service, spec]) => {
    const port = ports.get(service);
    const closedPortNote = `${service}: port ${port} is not reachable from outside the zone: it is not in "border.publicPorts"`;
    const notes = [...serviceSpecWarnings(service, spec), ...(port === undefined ? [] : [closedPortNote])];
    return [service, notes] as const;
  });
  return Object.fromEntries(all.filter(([, notes]) => notes.length > 0));
}

const placementsOf = ({ recorded }: ZoneState, services: readonly string[]): ApplyPlan['placements'] =>
  Object.fromEntries(
    services.flatMap((service) => {
      const placement = recorded[service]?.placement;
      return placement === undefined ? [] : [[service, placement]];
    }),
  );

/** What a client adds to a plan that releases applications. */
export interface ReleasesText {
  readonly lines: readonly string[];
  readonly hash: string;
}

/** Formats a plan for approval. */
export function formatServicesApplyPlan(
  plan: ApplyPlan,
  zoneState: ZoneState,
  releases: ReleasesText = { lines: [], hash: plan.hash },
): string {
  const { rolls, adjustments, unchanged, placements, notes, gone, prune } = plan;
  const whereIs = (service: string) =>
    `${service}${placements[service] ? ` (on ${placementNodesText(placements[service])})` : ''}`;
  const lines = [
    ...[...rolls, ...adjustments].map((one) =>
      serviceChangeText(one, committedSpecOf(zoneState, one.service)),
    ),
    ...releases.lines,
    ...(unchanged.length > 0 ? [`unchanged: ${unchanged.map(whereIs).join(', ')}`] : []),
    ...gone.flatMap(({ service, generations, objects }) =>
      prune
        ? [
            `${service}: deregister, drain and stop ${generations.map((one) => formatServiceInstanceRange(service, one)).join(', ')}`,
            ...(objects ? removedObjectLines(objects) : []),
          ]
        : `${service}: is running but is not in the file; --prune stops it`,
    ),
    ...(plan.left ?? []).map((service) => `${service}: is running but is not in the file; --prune stops it`),
    ...Object.values(notes)
      .flat()
      .map((line) => `note: ${line}`),
  ];
  return [...lines, `plan ${releases.hash.slice(0, 12)}`].join('\n');
}

function removedObjectLines({ deletions, kept }: ObjectsOfRemovedService): string[] {
  const line = (verb: string, objects: typeof kept, remark: string): string[] => {
    const labels = objects.filter(({ role }) => role !== 'copy').map(objectLabel);
    return labels.length === 0 ? [] : [`  ${verb.padEnd(11)}${labels.join(', ')}, ${remark}`];
  };
  return [
    ...line('delete', deletions, 'unless another workload needs them'),
    ...line('leave', kept, 'which may hold data'),
  ];
}

export const hasChangesToApply = ({ rolls, adjustments, gone, prune }: ApplyPlan): boolean =>
  rolls.length + adjustments.length + (prune ? gone.length : 0) > 0;
