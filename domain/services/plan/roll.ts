import { z } from 'zod';
import { InvalidInput } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { isWithin } from '../../zone/spec/host-paths.ts';
import type { ImageRules } from '../../zone/spec/image-rules.ts';
import { mountOf } from '../spec/attributes.ts';
import {
  rolloutSettingsOf,
  rolloutSettingsText,
  mustBeMeasured,
  type RolloutSettings,
} from './rollout-settings.ts';
import { credentialText } from '../spec/credentials.ts';
import { mustNeedNone } from '../kubernetes/node-mounts.ts';
import { instancesText } from '../state/instances.ts';
import { secretLines } from '../spec/oauth2.ts';
import { statefulSet } from '../kubernetes/objects.ts';
import { eligibleWorkers, nodesText, placeService, wasAt, type WorkerNode } from './placement.ts';
import { generationsOf, type Generation } from '../state/record.ts';
import { mustHaveVersions } from '../state/secret-versions.ts';
import type { ServiceSpec } from '../spec/service.ts';
import {
  definitionOf,
  shapeOf,
  versionOf,
  type ServiceDefinition,
  type ServiceShape,
} from '../kubernetes/shape.ts';
import { countOfSome, DAY_SECONDS, someInstances } from '../spec/strategy.ts';

/** What is said of a roll when it is started; the rest is as the service's own strategy has it. */
export const rollOptionsSchema = z.strictObject({
  /** Instances started at the same time. */
  batch: someInstances.optional(),
  /** How long the new instances must stay announced once the old ones have stopped, before the way back is closed. */
  soakSeconds: z.number().int().min(0).max(DAY_SECONDS).optional(),
  /** After this long without an answer to a wait people are told. */
  progressSeconds: z.number().int().min(1).default(120),
  /** After this long the wait has failed, and a person or the default decides. */
  giveUpSeconds: z.number().int().min(1).default(600),
});
export type RollOptions = z.output<typeof rollOptionsSchema>;

export interface RollRequest {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  /** Public names end with it. */
  readonly domain: string;
  /** What runs now, in any order; numbers may have gaps. */
  readonly running: readonly Generation[];
  /** How it is reached now; absent where it never was. */
  readonly definedAs?: ServiceDefinition | undefined;
  /** Workers of the zone. */
  readonly workers: readonly WorkerNode[];
  /** Where it runs now, as far as that is known. */
  readonly placedAt?: Placement | undefined;
  readonly options: RollOptions;
  /** Of the zone. */
  readonly images?: ImageRules | undefined;
  /** Of the zone. */
  readonly hostVolumes?: readonly string[] | undefined;
  /** Of the zone; services with credentials need it. */
  readonly hasServicesAuthority?: boolean | undefined;
  /** Whether the zone has a Prometheus of its own; gates that name none need it. */
  readonly isMonitored?: boolean | undefined;
}

/** Everything about one roll, decided before anything changes. Plain JSON. */
export interface RollPlan extends RolloutSettings {
  readonly zone: string;
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly shape: ServiceShape;
  /** What is stopped; none at a first start. */
  readonly old: readonly Generation[];
  readonly next: Generation;
  readonly placement: Placement;
  readonly placedAt?: Placement;
  /** The StatefulSet of the new generation, as Kubernetes is given it. */
  readonly object: ReturnType<typeof statefulSet>;
  /** Announced instances that evictions must leave, while both generations run, and then. */
  readonly budget: { readonly during: number; readonly after: number };
  readonly definition: ServiceDefinition;
  readonly definedAs?: ServiceDefinition;
  readonly drainSeconds: number;
  readonly options: RollOptions;
  readonly hash: string;
}

/** Instances that a service shall have. */
export const countOf = (
  { num_instances: wanted, scheduling_group: group }: ServiceSpec,
  workers: readonly WorkerNode[],
): number => (wanted === 'all' ? eligibleWorkers(workers, group).length : wanted);

/** Where a service shall run. */
export const placementOf = (service: string, spec: ServiceSpec, workers: readonly WorkerNode[]): Placement =>
  placeService(service, workers, { group: spec.scheduling_group, count: countOf(spec, workers) });

/**
 * Plans to replace what runs of a service: n new instances, numbered on from the highest that there is.
 *
 * @throws {InvalidInput} when nothing would run, or nowhere
 */
export function planRoll(request: RollRequest): RollPlan {
  const { zone, service, spec, running, workers, options, definedAs, placedAt } = request;
  mustRunSomewhere(request);
  const shape = shapeOf(spec);
  const count = countOf(spec, workers);
  const placement = placementOf(service, spec, workers);
  const version = versionOf(shape);
  const old = generationsOf(running)
    .filter((one) => one.count > 0)
    .toSorted((a, b) => a.first - b.first);
  const next: Generation = {
    generation: Math.max(0, ...running.map(({ generation }) => generation)) + 1,
    version,
    first: highest(running) + 1,
    count,
  };
  const after = budgetOf(spec, count);
  const had = old.reduce((sum, one) => sum + one.count, 0);
  const plan = {
    zone,
    service,
    spec,
    shape,
    old,
    next,
    placement,
    ...(placedAt === undefined ? {} : { placedAt }),
    object: statefulSet({ service, ...next, shape }),
    budget: { during: old.length === 0 ? after : Math.min(after, had), after },
    definition: definitionIn(service, spec, request.domain),
    ...(definedAs === undefined ? {} : { definedAs }),
    drainSeconds: spec.drain_seconds,
    ...rolloutSettingsOf({ service, strategy: spec.strategy, options, count, old }),
    options,
  };
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

/** The highest number in use; 0 where there is none. */
export const highest = (running: readonly Pick<Generation, 'first' | 'count'>[]): number =>
  Math.max(0, ...running.map(({ first, count }) => first + count - 1));

/** Announced instances that evictions must leave. */
export const budgetOf = ({ min_available: wanted }: ServiceSpec, count: number): number =>
  countOfSome(wanted ?? count, count);

/** A service is known by its own name in any case; others are host names. */
export function definitionIn(service: string, spec: ServiceSpec, domain: string): ServiceDefinition {
  const definition = definitionOf(spec, shapeOf(spec));
  const others = definition.publicNames.filter((name) => name !== service);
  return { ...definition, publicNames: others.map((name) => `${name}.${domain}`) };
}

/** @throws {InvalidInput} when nothing would run, or nowhere, or what the zone does not run */
export function mustRunSomewhere(request: RollRequest): void {
  const { zone, service, spec, workers, images } = request;
  const { hasServicesAuthority = false, isMonitored = false } = request;
  mustBeAllowed(service, spec, images);
  mustMountAllowedPaths(service, spec, request.hostVolumes);
  if (!hasServicesAuthority) mustNeedNone(zone, service, spec);
  mustHaveVersions(service, spec);
  if (!isMonitored) mustBeMeasured(service, spec.strategy);
  mustHaveWorkers(service, spec, workers, countOf(spec, workers));
}

/** What a service would be rolled from and to. */
export function rollText(plan: RollPlan): string {
  const { service, spec, shape, old, next, placement, placedAt } = plan;
  const { budget, definition, drainSeconds, soakSeconds } = plan;
  const names = [service, ...definition.publicNames].join(', ');
  const reached =
    definition.scheme !== 'tcp'
      ? `${definition.scheme.toUpperCase()} by name (${names})${definition.signIn ? ' for who is signed in' : ''}, port ${definition.port} of instances`
      : definition.hostPort === undefined
        ? 'not published'
        : `TCP port ${definition.hostPort}`;
  const from = old.map((one) => `${instancesText(service, one)} (${one.version})`).join(', ');
  return [
    `${service}: ${old.length === 0 ? 'start' : `replace ${from} by`} ${instancesText(service, next)} (${next.version})`,
    shape.unit
      ? `  unit       ${service}@.service of the machines' image`
      : `  images     ${spec.containers.map(({ image }) => image).join(', ')}`,
    `  nodes      ${nodesText(placement)}${wasAt(placement, placedAt)}`,
    `  reached    ${reached}${definition.workerPort === undefined ? '' : `; port ${definition.workerPort} of all workers`}`,
    ...spec.service_credentials.map((one) => `  keys       ${credentialText(one)}, on each node its own`),
    ...secretLines(spec).map((line) => `  ${line}`),
    ...rolloutSettingsText(plan).map((line) => `  ${line}`),
    `  evictions  leave ${budget.after} announced${budget.after < next.count ? '' : ': draining a node will ask; min_available lets some go'}`,
    `  drain      ${drainSeconds} s, soak ${soakSeconds} s`,
  ].join('\n');
}

/** @throws {InvalidInput} where nobody may run a service, or too few, since no two instances may share a node */
function mustHaveWorkers(
  service: string,
  { scheduling_group: group, num_instances: value, one_per_node: isAlone }: ServiceSpec,
  workers: readonly WorkerNode[],
  count: number,
): void {
  const most = eligibleWorkers(workers, group).length;
  const path = `${service}.${most === 0 && group !== undefined ? 'scheduling_group' : 'num_instances'}`;
  const refuse = (given: unknown, expected: string): never => {
    throw new InvalidInput(`service "${service}"`, [{ path, value: given, expected }]);
  };
  if (most > 0 && isAlone && count > most)
    refuse(value, `at most ${most}, the workers that it may run on: it has one_per_node`);
  if (most > 0) return;
  if (group === undefined) refuse(value, 'a zone with workers');
  const groups = [...new Set(workers.flatMap((worker) => worker.groups))].toSorted();
  const known = groups.length > 0 ? `one of ${groups.join(', ')}` : '"workers[].groups" of the zone file';
  refuse(group, `a group that has workers: ${known}`);
}

// Which paths of a worker node containers may mount.

/** Readable in every zone: programs, libraries, and the folders that exist for services. */
const READABLE = ['/srv', '/mnt', '/usr/bin', '/usr/lib', '/usr/lib64', '/usr/local', '/usr/share'];
/** Writable in every zone. Root runs or reads what is anywhere else. */
const WRITABLE = ['/srv', '/mnt'];

/**
 * @param hostVolumes further folders that the zone's file opens, for reading and writing
 * @throws {InvalidInput} naming each volume that the zone does not allow, and the setting that would
 */
function mustMountAllowedPaths(
  service: string,
  { containers }: ServiceSpec,
  hostVolumes: readonly string[] = [],
): void {
  const issues = containers.flatMap(({ volumes }, index) =>
    Object.entries(volumes).flatMap(([source, target]) => {
      const { readOnly } = mountOf(target);
      const allowed = [...(readOnly ? READABLE : WRITABLE), ...hostVolumes];
      if (isWithin(source, allowed)) return [];
      const expected = `a path in ${allowed.join(', ')}${readOnly ? '' : ' for ":rw"'}; "hostVolumes" in the zone's file allows others`;
      return [{ path: `${service}.containers[${index}].volumes`, value: source, expected }];
    }),
  );
  if (issues.length > 0) throw new InvalidInput(`service "${service}"`, issues);
}

/** @throws {InvalidInput} naming each image that the zone does not run */
function mustBeAllowed(service: string, { containers }: ServiceSpec, rules: ImageRules | undefined): void {
  const { from, digests = false } = rules ?? {};
  const issues = containers.flatMap(({ image }, at) => {
    const expected = [
      ...(from === undefined || from.some((start) => image.startsWith(start))
        ? []
        : [`one from ${from.join(', ')}`]),
      ...(digests && !image.includes('@') ? ['one with its digest: "…@sha256:…"'] : []),
    ];
    const path = `${service}.containers[${at}].image`;
    return expected.length === 0 ? [] : [{ path, value: image, expected: expected.join(', ') }];
  });
  if (issues.length > 0) throw new InvalidInput(`service "${service}"`, issues);
}
