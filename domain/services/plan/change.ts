/** What brings one service to its specification: new instances, or the ones that run with what is around them. */
import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { isSame } from '../../same.ts';
import { batchesOf } from './batches.ts';
import { mustNotPassForMachines } from '../spec/deprecated.ts';
import { changesText } from './difference.ts';
import type { ZoneState } from './zone-state.ts';
import { instancesText } from '../state/instances.ts';
import { mustBeKnown } from './border-support.ts';
import { EVERYBODY, nodesText, placeMore } from './placement.ts';
import { generationsOf, type Generation, type Running } from '../state/record.ts';
import {
  budgetOf,
  countOf,
  definitionIn,
  mustRunSomewhere,
  placementOf,
  planRoll,
  rollText,
  type RollOptions,
  type RollPlan,
  type RollRequest,
} from './roll.ts';
import type { ServiceSpec } from '../spec/service.ts';
import { shapeOf, versionOf, type HealthCheck, type ServiceDefinition } from '../kubernetes/shape.ts';
import { countOfSome } from '../spec/strategy.ts';
import { CORRECTED_NOTE, hasCorrectedValues, valueLines } from '../spec/values.ts';

/** What somebody wants of one service. */
export interface DesiredService {
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly options: RollOptions;
  readonly restart?: boolean;
}

/** What an approval is given for where it is not known yet what will run until then. */
export const queuedChangeHash = (
  zone: string,
  { service, spec, options, restart = false }: DesiredService,
): string => sha256Hex(canonicalJson({ queued: { zone, service, spec, options, restart } }));

export interface ChangeRequest extends RollRequest {
  /** As the service was specified last; absent where nobody knows. */
  readonly specified?: ServiceSpec | undefined;
  /** What the zone's border knows of `services.yml` beyond what all do; absent where it was not asked. */
  readonly known?: readonly string[] | undefined;
  /** New instances also where the ones that run are of the right version. */
  readonly restart?: boolean;
}

/** @param running what runs, by the record or as it was found; absent where nothing does */
export const changeRequest = (
  ground: ZoneState,
  wish: DesiredService,
  running: Running | undefined,
): ChangeRequest => ({
  ...wish,
  zone: ground.zone,
  domain: ground.publicDomain ?? ground.domain,
  images: ground.images,
  hostVolumes: ground.hostVolumes,
  hasServicesAuthority: ground.hasServicesAuthority,
  isMonitored: ground.isMonitored,
  running: running?.generations ?? [],
  definedAs: running?.definition,
  known: running?.known,
  specified: ground.recorded[wish.service]?.spec,
  workers: ground.workers,
  placedAt: ground.recorded[wish.service]?.placement,
});

/** A service whose instances stay, but for those that are too few or too many. Plain JSON. */
export interface Adjustment {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  /** As it runs. */
  readonly runs: Generation;
  /** How many there shall be: those with the highest numbers come or go. */
  readonly count: number;
  /** How many new ones there are after each batch; none where none are missing. */
  readonly batches: readonly number[];
  readonly health: HealthCheck;
  readonly definition: ServiceDefinition;
  readonly definedAs?: ServiceDefinition;
  /** Absent where an earlier version left it to chance. */
  readonly placement?: Placement;
  readonly placedAt?: Placement;
  /** Announced instances that evictions must leave from then on. */
  readonly minAvailable: number;
  readonly options: RollOptions;
  readonly hash: string;
}

export type ServiceChange = RollPlan | Adjustment;

export const isRoll = (change: ServiceChange): change is RollPlan => 'next' in change;

/**
 * @returns `undefined` when exactly what the specification asks for runs
 * @throws {InvalidInput} when nothing would run, or nowhere
 */
export function planChange(request: ChangeRequest): ServiceChange | undefined {
  const { zone, service, spec, running, known, restart = false } = request;
  mustBeKnown(zone, service, spec, known);
  mustNotPassForMachines(service, spec, known);
  const [only, ...others] = generationsOf(running).filter(({ count }) => count > 0);
  if (only === undefined || others.length > 0 || restart) return planRoll(request);
  const isCurrent =
    only.version === versionOf(shapeOf(spec)) || isUnchangedLegacy(only, spec, request.specified);
  const stays = isCurrent && (!request.placedAt || placementFor(request, only));
  return stays ? adjustment(request, only) : planRoll(request);
}

/** Where those that run can stay, with those that come; `undefined` where one has to move, or nobody knows. */
const placementFor = (
  { service, spec, workers, placedAt }: ChangeRequest,
  runs: Generation,
): Placement | undefined =>
  placedAt && placeMore(placedAt, placementOf(service, spec, workers), countOf(spec, workers) - runs.count);

/** @throws {ZonewrightError} of type `Conflict` instead of planning nothing */
export function mustChange(request: ChangeRequest): ServiceChange {
  const change = planChange(request);
  if (change) return change;
  const { zone, service, spec, running } = request;
  const [only] = running.filter(({ count }) => count > 0);
  const version = only?.version ?? versionOf(shapeOf(spec));
  const count = only?.count ?? 0;
  throw new ZonewrightError(
    'Conflict',
    `Cannot change "${service}" of ${zone}: ${count} instance${count > 1 ? 's' : ''} of version ${version} run already, ${instancesText(service, only ?? { first: 0, count })}`,
    { details: { service, version } },
  );
}

function adjustment(request: ChangeRequest, runs: Generation): Adjustment | undefined {
  const { zone, service, spec, specified, definedAs, placedAt, options } = request;
  const count = countOf(spec, request.workers);
  const placement = placementFor(request, runs);
  const batch = options.batch ?? spec.strategy?.batch;
  // Fewer may stay where none could be started.
  if (count > runs.count || count === 0) mustRunSomewhere(request);
  const definition = definitionIn(service, spec, request.domain);
  const isDefined =
    isSame(definition, definedAs) ||
    (isLegacyVersion(runs, spec) && isLegacyDefinition(definedAs, definition));
  if (count === runs.count && isDefined && isSame(spec, specified)) return undefined;
  const plan = {
    zone,
    service,
    spec,
    runs,
    count,
    definition,
    options,
    batches:
      count > runs.count ? batchesOf(service, count - runs.count, batch && countOfSome(batch, count)) : [],
    health: shapeOf(spec).health,
    ...(definedAs === undefined ? {} : { definedAs }),
    ...(placement === undefined ? {} : { placement }),
    ...(placedAt === undefined ? {} : { placedAt }),
    minAvailable: budgetOf(spec, count),
  };
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

/** Instances that an adjustment starts; with a count of 0 where it starts none. */
export const added = ({ runs, count }: Pick<Adjustment, 'runs' | 'count'>): Generation => ({
  ...runs,
  first: runs.first + runs.count,
  count: Math.max(0, count - runs.count),
});

/** Instances that an adjustment ends. */
export const ended = ({ runs, count }: Pick<Adjustment, 'runs' | 'count'>): Generation => ({
  ...runs,
  first: runs.first + count,
  count: Math.max(0, runs.count - count),
});

/** True if an earlier release started these instances, and did not give them the values that `specified` has. */
function runsWithChangedValues(old: readonly Generation[], specified: ServiceSpec): boolean {
  if (old.length === 0 || !hasCorrectedValues(specified)) return false;
  const version = versionOf(shapeOf(specified));
  return !old.some((one) => one.version === version || isUnchangedLegacy(one, specified, specified));
}

/** @param specified as the service was specified last */
export function changeText(change: ServiceChange, specified: ServiceSpec | undefined): string {
  const differences = changesText(specified, change.spec).map((line) => `  ${line}`);
  if (isRoll(change)) {
    const isLegacy = specified !== undefined && change.old.some((one) => isLegacyVersion(one, specified));
    const isCorrection = specified !== undefined && runsWithChangedValues(change.old, specified);
    const values = specified === undefined || isCorrection ? valueLines(change.spec) : [];
    return [
      rollText(change),
      ...values.map((line) => `  ${line}`),
      ...differences,
      ...(isLegacy ? [`  ${LEGACY_WARNING}`] : []),
      ...(isCorrection ? [`  ${CORRECTED_NOTE}`] : []),
    ].join('\n');
  }
  const { service, runs, minAvailable, spec, placement } = change;
  const [more, fewer] = [added(change), ended(change)];
  const stay = { ...runs, count: runs.count - fewer.count };
  return [
    `${service}: ${instancesText(service, stay)} ${stay.count === 1 ? 'stays' : 'stay'} (${runs.version})`,
    ...(more.count > 0 ? [`  start      ${instancesText(service, more)}`] : []),
    ...(fewer.count > 0
      ? [`  stop       ${instancesText(service, fewer)}, drained for ${spec.drain_seconds} s at most`]
      : []),
    ...(placement === undefined ? [] : [`  nodes      ${nodesText(placement)}`]),
    `  evictions  leave ${minAvailable} announced`,
    ...differences,
  ].join('\n');
}

/*
 * Recognizes instances that release 0.1.0 started. It computed versions and definitions from fewer fields, so without this
 * an unchanged `services.yml` would replace them all.
 */

/** True if 0.1.0 would have given this version to instances of this specification. */
function isLegacyVersion({ version }: Pick<Generation, 'version'>, spec: ServiceSpec): boolean {
  const { containers, args, ports, serving, port, health } = shapeOf(spec);
  const shape = {
    containers: containers.map(({ name, image, volumes }) => ({ name, image, volumes })),
    args,
    ports,
    serving,
    port,
    health,
  };
  const { scheduling_group: group } = spec;
  // Parsing turns the group "all" into no group; 0.1.0 hashed it like any other.
  const shapes = group === undefined ? [shape, { ...shape, group: EVERYBODY }] : [{ ...shape, group }];
  return shapes.some((one) => sha256Hex(canonicalJson(one)).slice(0, 12) === version);
}

/**
 * True if 0.1.0 started these instances and `spec` asks for nothing new of them. It did not escape `$`.
 *
 * @param applied the specification that was applied last; it covers the fields that the old version leaves out
 */
const isUnchangedLegacy = (
  running: Pick<Generation, 'version'>,
  spec: ServiceSpec,
  applied: ServiceSpec | undefined,
): boolean =>
  applied !== undefined &&
  shapeOf(spec).escaped === undefined &&
  isLegacyVersion(running, spec) &&
  isSame(shapeOf(spec), shapeOf(applied));

/** True if `stored` is what 0.1.0 wrote for `wanted`. Later releases list the ports of containers. */
const isLegacyDefinition = (stored: ServiceDefinition | undefined, wanted: ServiceDefinition): boolean =>
  stored !== undefined && stored.containers === undefined && isSame(routingOf(stored), routingOf(wanted));

const routingOf = ({ scheme, hostPort, publicNames, port }: ServiceDefinition): readonly unknown[] => [
  scheme,
  hostPort ?? null,
  publicNames,
  port,
];

/** Shown in the plan that replaces such instances, because no difference between the specifications shows it. */
const LEGACY_WARNING =
  'note: release 0.1.0 started the old instances; the new ones run as "user" (never root), and volumes without ":rw" are read-only';
