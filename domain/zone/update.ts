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

export interface UpdateRequest {
  /** What the zone is to be. */
  readonly spec: ZoneSpec;
  readonly imageId: string;
}

/** How a zone comes to be what its file says. Plain JSON. */
export interface UpdatePlan {
  readonly zone: string;
  readonly domain: string;
  /** Rules of security groups; they are changed before any machine is. */
  readonly rules: readonly Amendment[];
  readonly moves: readonly UpdateMove[];
  /** What becomes of its watch, where the file says another `selfReplace` than before. */
  readonly watch?: string | undefined;
  /** What an approval is given for. */
  readonly hash: string;
}

/** Enough of it for a history, however many machines there are. */
export interface UpdateOutline extends Pick<UpdatePlan, 'domain' | 'hash' | 'watch'> {
  /** How many groups get other rules; absent in plans of earlier releases. */
  readonly rules?: number;
  /** etcd is backed up first. */
  readonly backsUp?: boolean;
  /** Names of machines. */
  readonly moves: readonly { readonly join?: string; readonly remove?: string }[];
}

/** What can be changed while the zone is there. */
const CHANGEABLE = [
  'workers',
  'selfReplace',
  'image',
  'border',
  'director.count',
  'director.instanceType',
  'director.rootVolume',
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
  const issues = unchangeable(zone, manifest.spec, spec);
  if (issues.length > 0) throw new InvalidInput(`the file of zone "${zone}"`, issues);
  const groups = facts === undefined ? [] : securityGroupSteps(layOut(spec, facts));
  const rules = amendmentsOf(
    made,
    groups.filter(({ kind }) => kind === 'security-group-rules'),
  );
  const directors = coreMoves({ ...manifest, spec, imageId }, 'director', userDataOf);
  const borders = coreMoves(directors.then, 'border', userDataOf);
  const moves = [...directors.moves, ...borders.moves, ...workerMoves(borders.then, userDataOf)];
  const update = moves.map(({ join, remove }) => [join?.hash ?? '', remove?.hash ?? '']);
  const isWatchedSo = textOf(spec.selfReplace) === textOf(manifest.spec.selfReplace);
  const watch = isWatchedSo ? undefined : selfReplaceText(spec.selfReplace);
  return {
    zone,
    domain,
    rules,
    moves,
    watch,
    hash: sha256Hex(canonicalJson({ update, rules, spec, imageId })),
  };
}

export const updateOutline = ({ domain, hash, rules, moves, watch }: UpdatePlan): UpdateOutline => ({
  ...{ domain, hash, watch, rules: rules.length },
  // A slot without a machine has nothing to lose, and its etcd may not answer until it has one.
  backsUp: moves.some(({ remove }) => remove?.role === 'director' && remove.instanceId !== ''),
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
    if (CHANGEABLE.some((one) => one.startsWith(`${path}.`)))
      return unchangeable(zone, had as Fields, value as Fields, `${path}.`);
    const expected = `${textOf(had)}, as zone "${zone}" has it: only machines and ports can be changed; "zonewright zone upgrade" changes all else`;
    return [{ path, value, expected }];
  });
}

const textOf = (value: unknown): string => canonicalJson(value ?? null);
