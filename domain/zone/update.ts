import { InvalidInput, type InputIssue } from '../errors.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { amendmentsOf, type Amendment } from './amend.ts';
import { layOut } from './layout.ts';
import { selfReplaceText } from './machine-fields.ts';
import type { UserDataOf } from './machine-steps.ts';
import { mustBeActive, type ZoneManifest } from './manifest.ts';
import { securityGroupSteps } from './security-groups.ts';
import type { ZoneSpec } from './spec.ts';
import { coreMoves, type UpdateMove } from './update-core.ts';
import { workerMoves } from './update-workers.ts';
import { directorSlots } from './addresses.ts';
import { withPorts } from './borders.ts';
import type { LabelPlan } from './label.ts';
import { changesOf, type Changes } from './tags.ts';
import { relabelling } from './update-labels.ts';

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
  ...{ domain, hash, watch, tags, rules: rules.length, labels: labels.length },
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
