import { InvalidInput, ZonewrightError, type InputIssue } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { isHost } from '../../hosts.ts';
import { ownValue } from '../../own-value.ts';
import { isSame } from '../../same.ts';
import { directorSlots } from '../layout/addresses.ts';
import { amendmentsOf, type Amendment } from './amend.ts';
import { withPorts } from '../steps/border-steps.ts';
import { freeWorkers, successorOf } from './join-slot.ts';
import { planJoin } from './join.ts';
import { planLabels, type LabelPlan } from './label.ts';
import { layOut } from '../layout/layout.ts';
import { selfReplaceText } from '../spec/machine-fields.ts';
import { machineFolder, ofMachine } from '../layout/machine-names.ts';
import type { UserDataOf } from '../steps/machine-steps.ts';
import { aboutZone, mustBeActive, partsOf, withMade, type ZoneManifest } from '../state/manifest.ts';
import { groupLabels } from '../spec/node-labels.ts';
import { bearsLabels, compareWorkers, instanceOf, workersOf } from '../layout/pools.ts';
import { planRemove, type RemovePlan } from './remove.ts';
import { hasSlot, planInSlot } from './replace-in-slot.ts';
import { hasDataOf, labelsOf } from './replace.ts';
import { securityGroupSteps } from '../steps/security-groups.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { changesOf, type Changes, type Tags } from '../spec/tags.ts';
import { coreMoves, type UpdateMove } from './update-core.ts';

// How the workers of a zone come to be what its file says.

/** Those that join come first, those that only go last. @param next the manifest with what the zone is to be */
export function workerMoves(next: ZoneManifest, userDataOf: UserDataOf): UpdateMove[] {
  const { leaving, lacking } = compareWorkers(next);
  const withData = leaving.filter((machine) => hasSlot(partsOf(next, ofMachine(machine))));
  const inSlots = withData.map((machine) => inSlot(next, machine, lacking, userDataOf));
  const others = leaving.filter((machine) => !withData.includes(machine));
  return [...inSlots, ...surge(next, others, lacking, userDataOf)];
}

/**
 * A worker with data leaves it to the next machine of its slot, which is taken from `lacking`.
 *
 * @throws {ZonewrightError} `Conflict` where no pool wants it: a change of a file never deletes data
 */
function inSlot(next: ZoneManifest, machine: string, lacking: number[], userDataOf: UserDataOf): UpdateMove {
  const { zone, made } = next;
  const pools = lacking.filter((one) => hasDataOf(next, machine, one));
  const pool = pools.find((one) => bearsLabels(next, machine, one)) ?? pools[0];
  if (pool === undefined) {
    const why = `no pool has room for ${machine} with its "dataVolume"; "zonewright node remove ${zone} ${machine}" deletes both`;
    throw new ZonewrightError('Conflict', `Cannot change zone "${zone}": ${why}`);
  }
  lacking.splice(lacking.indexOf(pool), 1);
  const request = { machine, instanceId: instanceOf(next, machine), force: false };
  const like = { pool, labels: bearsLabels(next, machine, pool) ? labelsOf(machine, made) : undefined };
  const { hash: _, ...move } = planInSlot(next, partsOf(next, ofMachine(machine)), request, userDataOf, like);
  return move;
}

function surge(
  next: ZoneManifest,
  leaving: readonly string[],
  lacking: readonly number[],
  userDataOf: UserDataOf,
): UpdateMove[] {
  const both = Math.min(leaving.length, lacking.length);
  const pairs: readonly Pair[] = [
    ...lacking.slice(both).map((pool) => ({ pool })),
    ...pairUp(next, leaving.slice(0, both), lacking.slice(0, both)),
    ...leaving.slice(both).map((old) => ({ old })),
  ];
  let free = freeWorkers(next.spec, workersOf(next));
  const joined: string[] = [];
  return pairs.map(({ old, pool }): UpdateMove => {
    const wanted = old === undefined ? free[0] : successorOf(next.spec, old, free);
    const machine = pool === undefined ? undefined : wanted;
    free = free.filter((name) => name !== machine);
    if (machine !== undefined) joined.push(machine);
    const remove = old === undefined ? {} : { remove: removal(next, old, joined) };
    // Once there are no others, the slots of those that are gone by then.
    if (old !== undefined) free.push(old);
    if (pool === undefined) return remove;
    const labels = old !== undefined && bearsLabels(next, old, pool) ? labelsOf(old, next.made) : undefined;
    const then = machine === undefined ? next : without(next, machine);
    return { ...remove, join: planJoin(then, { role: 'worker', machine, pool, labels }, userDataOf) };
  });
}

/** A worker that goes, and the pool that lacks one. */
interface Pair {
  readonly old?: string;
  readonly pool?: number | undefined;
}

/** Each gives its place to one of its own pool, where that lacks any: what people have labelled it with stays. */
function pairUp(next: ZoneManifest, leaving: readonly string[], lacking: readonly number[]): Pair[] {
  const open = [...lacking];
  return leaving.map((old) => {
    const own = open.findIndex((pool) => bearsLabels(next, old, pool));
    const [pool] = open.splice(Math.max(0, own), 1);
    return { old, pool };
  });
}

/** The zone once a machine is gone whose slot is taken again. */
const without = (manifest: ZoneManifest, machine: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.filter(({ step }) => !step.startsWith(machineFolder(machine))),
});

function removal(manifest: ZoneManifest, machine: string, joining: readonly string[]): RemovePlan {
  const about = aboutZone(manifest);
  const parts = partsOf(manifest, ofMachine(machine));
  const request = { machine, instanceId: instanceOf(manifest, machine), force: false, last: false };
  return planRemove({ ...about, machines: [...about.machines, ...joining] }, parts, request);
}

// Labels and groups that a zone's file has changed are changed on the nodes that are there.

/**
 * Only what differs between the two files: what people have given to a node stays.
 *
 * @returns also the manifest as it will be
 */
function relabelling(
  manifest: ZoneManifest,
  spec: ZoneSpec,
): { readonly labels: LabelPlan[]; readonly then: ZoneManifest } {
  const { pools } = compareWorkers(manifest);
  const labels = workersOf(manifest).flatMap((machine) => {
    const has = labelsOf(
      machine,
      manifest.made.filter(({ ref }) => ref),
    );
    const pool =
      pools.get(machine) ??
      manifest.spec.workers.findIndex(
        (_, at) => !isHost(instanceOf(manifest, machine)) && bearsLabels(manifest, machine, at),
      );
    const changes = changesOf(
      { ...manifest.spec.labels, ...ofPool(manifest.spec, pool) },
      { ...spec.labels, ...successorOfInUpdateLabels(manifest.spec, spec, pool) },
    );
    const open = Object.entries(changes).filter(
      ([key, value]) => has && (ownValue(has, key) ?? null) !== value,
    );
    return open.length === 0
      ? []
      : [planLabels(manifest, { recorded: {} }, { machine, labels: Object.fromEntries(open) })];
  });
  return {
    labels,
    then: labels.reduce((all, { admission }) => withMade(all, admission, all.updatedAt), manifest),
  };
}

const ofPool = ({ workers }: ZoneSpec, at: number): Tags => ({
  ...workers[at]?.labels,
  ...groupLabels(workers[at]?.groups ?? []),
});

/** Pools have no names. One has become that at its place, unless the list is shorter now, or either has only moved in it. */
function successorOfInUpdateLabels(before: ZoneSpec, after: ZoneSpec, pool: number): Tags {
  const [was, is] = [ofPool(before, pool), ofPool(after, pool)];
  const count = (spec: ZoneSpec, labels: Tags) =>
    spec.workers.filter((_, at) => isSame(ofPool(spec, at), labels)).length;
  const hasChanged = count(after, was) < count(before, was) && count(after, is) > count(before, is);
  return hasChanged && after.workers.length >= before.workers.length ? is : was;
}

export interface UpdateRequest {
  /** What the zone is to be. */
  readonly spec: ZoneSpec;
  readonly imageId: string;
}

/** How a zone comes to be what its file says. Plain JSON. */
export interface UpdatePlan {
  readonly zone: string;
  readonly domain: string;
  /** Rules of security groups and ports of load balancers; they are changed before any machine is. */
  readonly rules: readonly Amendment[];
  readonly labels: readonly LabelPlan[];
  /** Absent where they stay. */
  readonly tags?: Changes | undefined;
  readonly moves: readonly UpdateMove[];
  /** What becomes of its watch, where the file says another `selfReplace` than before. */
  readonly watch?: string | undefined;
  /** What an approval is given for. */
  readonly hash: string;
}

/** Enough of it for a history, however many machines there are. */
export interface UpdateOutline extends Pick<UpdatePlan, 'domain' | 'hash' | 'watch' | 'tags'> {
  /** How many nodes get other labels; absent in plans of earlier releases. */
  readonly labels?: number;
  /** How many groups get other rules; absent in plans of earlier releases. */
  readonly rules?: number;
  /** etcd is backed up first. */
  readonly backsUp?: boolean;
  /** Moves that only add workers, which follow one another; `to` is none of them. */
  readonly adds?: { readonly from: number; readonly to: number };
  /** Names of machines. */
  readonly moves: readonly { readonly join?: string; readonly remove?: string }[];
}

/** What can be changed while the zone is there. */
const CHANGEABLE = [
  'workers',
  'selfReplace',
  'image',
  ...['count', 'instanceType', 'rootVolume', 'tenancy', 'ephemeral', 'publicPorts', 'sshFrom', 'spot'].map(
    (field) => `border.${field}`,
  ),
  'director.count',
  'director.instanceType',
  'director.rootVolume',
  'director.tenancy',
  'director.ephemeral',
  'labels',
  'tags',
  'api.from',
  'hosts.proxy',
  'hosts.packages',
  'hostVolumes',
];

/**
 * Plans from what the manifest says of each part, so that an update which was ended half way is finished by the next. Directors
 * come before workers: no kubelet may be newer than an API server (https://kubernetes.io/releases/version-skew-policy/).
 *
 * @throws {InvalidInput} naming what cannot be changed
 * @throws {ZonewrightError} `Conflict` when the zone is not active or has no place
 */
export function planUpdate(
  manifest: ZoneManifest,
  { spec, imageId }: UpdateRequest,
  userDataOf: UserDataOf,
): UpdatePlan {
  mustBeActive(manifest);
  const { zone, domain, facts, made } = manifest;
  const issues = [...unchangeable(zone, manifest.spec, spec), ...otherSlots(manifest.spec, spec)];
  if (issues.length > 0) throw new InvalidInput(`the file of zone "${zone}"`, issues);
  const groups = facts === undefined ? [] : securityGroupSteps(layOut(spec, facts));
  const rules = [
    ...amendmentsOf(
      made,
      groups.filter(({ kind }) => kind === 'security-group-rules'),
    ),
    ...withPorts(made, spec),
  ];
  const { labels, then } = relabelling(manifest, spec);
  const changes = changesOf(manifest.spec.tags, spec.tags);
  const tags = Object.keys(changes).length === 0 ? undefined : changes;
  const directors = coreMoves({ ...then, spec, imageId }, 'director', userDataOf);
  const borders = coreMoves(directors.then, 'border', userDataOf);
  const moves = [...directors.moves, ...borders.moves, ...workerMoves(borders.then, userDataOf)];
  const update = moves.map(({ join, remove }) => [join?.hash ?? '', remove?.hash ?? '']);
  const isWatchedSo = textOf(spec.selfReplace) === textOf(manifest.spec.selfReplace);
  const watch = isWatchedSo ? undefined : selfReplaceText(spec.selfReplace);
  const hash = sha256Hex(canonicalJson({ update, rules, labels, tags, spec, imageId }));
  return { zone, domain, rules, labels, tags, moves, watch, hash };
}

/** Machines are told at their boot where directors may be. */
function otherSlots(before: ZoneSpec, wanted: ZoneSpec): InputIssue[] {
  if (directorSlots(before) === directorSlots(wanted)) return [];
  const counts = directorSlots(before) > 3 ? '5' : '1 or 3';
  const expected = `${counts}, since its machines know of ${directorSlots(before)} slots; "zonewright zone upgrade" changes that`;
  return [{ path: 'director.count', value: wanted.director.count, expected }];
}

const onlyAdds = ({ join, remove }: UpdateMove): boolean =>
  join?.machine.role === 'worker' && remove === undefined;

export const updateOutline = ({
  domain,
  hash,
  rules,
  labels,
  tags,
  moves,
  watch,
}: UpdatePlan): UpdateOutline => ({
  domain,
  hash,
  watch,
  tags,
  rules: rules.length,
  labels: labels.length,
  // A slot without a machine has nothing to lose, and its etcd may not answer until it has one.
  backsUp: moves.some(({ remove }) => remove?.role === 'director' && remove.instanceId !== ''),
  adds: { from: moves.findIndex(onlyAdds), to: moves.findLastIndex(onlyAdds) + 1 },
  moves: moves.map(({ join, remove }) => ({
    ...(join === undefined ? {} : { join: join.machine.name }),
    ...(remove === undefined ? {} : { remove: remove.machine }),
  })),
});

type Fields = Readonly<Record<string, unknown>>;

function unchangeable(zone: string, before: Fields, wanted: Fields, above = ''): InputIssue[] {
  return [...new Set([...Object.keys(before), ...Object.keys(wanted)])].flatMap((name) => {
    const [path, had, value] = [above + name, before[name], wanted[name]];
    if (CHANGEABLE.includes(path) || textOf(had) === textOf(value)) return [];
    if (had && value && CHANGEABLE.some((one) => one.startsWith(`${path}.`)))
      return unchangeable(zone, had as Fields, value as Fields, `${path}.`);
    const expected = `${textOf(had)}, as zone "${zone}" has it: only machines, ports, labels and tags can be changed; "zonewright zone upgrade" changes all else`;
    return [{ path, value, expected }];
  });
}

const textOf = (value: unknown): string => canonicalJson(value ?? null);
