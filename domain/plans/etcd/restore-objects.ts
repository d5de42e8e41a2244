/** The plan of an object restore. The border computes it; it holds names, but nothing of any object's content. */
import { objectListText, type ObjectList } from '../../objects/summary.ts';
import type { RegistryMap } from '../../registry-map.ts';

/** What a restore does with one object of the backup. Each is one character in the plan's `actions`. */
export const ACTIONS = {
  none: '-',
  create: 'c',
  /** Create a claim without its old volume. */
  createEmpty: 'e',
  overwrite: 'o',
  /** Delete and create, because a field that cannot be changed differs. */
  replace: 'r',
  /** Let a released volume bind to its restored claim. */
  rebind: 'b',
} as const;
export type Action = keyof typeof ACTIONS;

/** What is restored, and how. */
export interface RestoreScope {
  readonly namespace?: string | undefined;
  readonly isolated: boolean;
  readonly mapRegistry?: RegistryMap;
  /** True unless the backup was taken of this very zone. An earlier zone with the same name is another zone. */
  readonly isOtherZone: boolean;
}

/** The writes that a user approves. */
export interface ApprovedWrites {
  /** SHA-256 of the names of the backup's restorable objects, in the order of their restore. */
  readonly listing: string;
  /** One character of `ACTIONS` for each of those objects, deflated and in Base64. */
  readonly actions: string;
}

export interface ObjectRestorePlan {
  /** Covers the backup, the scope and every write. It does not cover what is skipped or unchanged. */
  readonly hash: string;
  readonly writes: ApprovedWrites;
  readonly created: ObjectList;
  readonly overwritten: ObjectList;
  /** The overwritten objects that are deleted and created again. */
  readonly replaced: ObjectList;
  /** The created claims that ask for a new volume. */
  readonly emptyClaims: ObjectList;
  readonly unchanged: ObjectList;
  readonly skipped: readonly (ObjectList & { readonly reason: string })[];
  /** The custom kinds that cannot be read from the backup. */
  readonly unreadable: ObjectList;
  /** Sentences about objects that do not end up as the backup has them, or that lose pods. Releases before 0.7.0 leave it out. */
  readonly warnings?: ObjectList;
}

export const skippedCount = ({ skipped }: ObjectRestorePlan): number =>
  skipped.reduce((sum, { count }) => sum + count, 0);

const INDENT = ' '.repeat(12);

function section(label: string, heading: string, { count, first }: ObjectList): string[] {
  if (count === 0) return [];
  const more = count > first.length ? [`and ${count - first.length} more`] : [];
  return [`${label.padEnd(10)}${heading}`, ...[...first, ...more].map((name) => `${INDENT}${name}`)];
}

export const warningLines = ({ warnings }: ObjectRestorePlan): string[] =>
  warnings === undefined ? [] : section('warning', String(warnings.count), warnings);

/** The lines of a plan that list the objects. */
export function objectPlanLines(plan: ObjectRestorePlan): string[] {
  const { created, overwritten, replaced, emptyClaims, unchanged, skipped, unreadable } = plan;
  const inline = (label: string, why: string, list: ObjectList): string[] =>
    list.count === 0 ? [] : [`${label.padEnd(10)}${list.count}${why}: ${objectListText(list)}`];
  return [
    ...section('create', String(created.count), created),
    ...section('overwrite', String(overwritten.count), overwritten),
    ...inline('replace', ' of these by deleting them first, because an immutable field differs', replaced),
    ...inline('no data', ' of the claims get a new, empty volume', emptyClaims),
    ...inline('unchanged', '', unchanged),
    ...skipped.flatMap((list) => inline('skip', `, because ${list.reason}`, list)),
    ...inline('warning', ' of the custom kinds cannot be read from the backup', unreadable),
    ...warningLines(plan),
  ];
}
