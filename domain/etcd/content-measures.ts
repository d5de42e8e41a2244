/** The numbers by which backups are compared, and how far each must fall to count as a loss of content. */
import { DAY } from '../durations.ts';
import type { BackupContents } from './backup.ts';
import { contentsOf, type Backup } from './catalogue.ts';

/** The kinds that applications consist of. Other kinds can come and go in ways that zonewright does not know. */
export const APPLICATION_KINDS: ReadonlySet<string> = new Set(
  `configmaps cronjobs daemonsets deployments ingresses networkpolicies persistentvolumeclaims rolebindings roles
  secrets serviceaccounts services statefulsets`.split(/\s+/),
);

/** A smaller drop is routine even in a tiny cluster, unless it takes every object of a kind. */
export const MIN_LOST = 10;
const MIN_LOST_OF_WHOLE_KIND = 3;

/** The sum of `APPLICATION_KINDS`. Every other measure is a kind, or one of `TOTALS`. */
const APPLICATION_OBJECTS = 'application objects';
const OBJECTS_OUTSIDE_KUBE = 'objects outside the kube- namespaces';

/** The measures for backups that were not counted by kind. */
const TOTALS = new Map<string, (backup: Backup) => number | undefined>([
  ['objects', (one) => contentsOf(one)?.objects],
  [OBJECTS_OUTSIDE_KUBE, (one) => contentsOf(one)?.applicationObjects],
  ['etcd keys', (one) => Number(one.snapshot?.keys)],
]);

/** The names of namespaces. */
export type Names = ReadonlySet<string>;

/**
 * Returns `undefined` if the backup's proof did not record the measure.
 *
 * @param scope names leave out the recent namespaces that are not among them
 */
export function countOf(backup: Backup, measure: string, scope: 'all' | Names): number | undefined {
  const total = TOTALS.get(measure);
  if (total !== undefined) return total(backup);
  const { kinds, unlistedKinds } = contentsOf(backup) ?? {};
  if (kinds === undefined) return undefined;
  if (unlistedKinds !== undefined && !isAboutApplications(measure) && !kinds[measure]) return undefined;
  if (scope === 'all') return sumOf(measure, (kind) => kinds[kind]?.all);
  const createdAgain = countInNamespaces(backup, measure, (name, isRecent) => isRecent && scope.has(name));
  return sumOf(measure, (kind) => kinds[kind]?.lasting) + createdAgain;
}

/** Like `countOf`, but also leaves out the other namespaces that have become lasting. */
export const countOnlyIn = (backup: Backup, measure: string, names: Names): number =>
  (countOf(backup, measure, names) ?? 0) -
  countInNamespaces(backup, measure, (name, isRecent) => !isRecent && !names.has(name));

function countInNamespaces(
  backup: Backup,
  measure: string,
  isCounted: (name: string, isRecent: boolean) => boolean,
): number {
  return Object.entries(contentsOf(backup)?.byNamespace ?? {})
    .filter(([name, { isRecent }]) => isCounted(name, isRecent))
    .reduce((sum, [, { kinds }]) => sum + sumOf(measure, (kind) => kinds[kind]), 0);
}

const sumOf = (measure: string, countOfKind: (kind: string) => number | undefined): number =>
  measure === APPLICATION_OBJECTS
    ? [...APPLICATION_KINDS].reduce((sum, kind) => sum + (countOfKind(kind) ?? 0), 0)
    : (countOfKind(measure) ?? 0);

export const isCountedByNamespace = (backup: Backup): boolean =>
  contentsOf(backup)?.byNamespace !== undefined;

export const hasTooManyRecent = (backup: Backup): boolean => contentsOf(backup)?.hasTooManyRecent === true;

/** The namespaces of a backup that are not recent, if its proof tells them apart. */
export function lastingNamespacesOf(backup: Backup): string[] {
  const { namespaces = [], byNamespace } = contentsOf(backup) ?? {};
  if (byNamespace === undefined) return [];
  return [...new Set([...namespaces, ...Object.keys(byNamespace)])].filter(
    (name) => !byNamespace[name]?.isRecent,
  );
}

/** The namespaces that have clearly less of a measure than before, among those that are counted separately. */
export function shrunkNamespaces(before: Backup, after: Backup, measure: string): string[] {
  const countIn = (one: Backup, name: string): number =>
    countInNamespaces(one, measure, (other) => other === name);
  return Object.keys(contentsOf(before)?.byNamespace ?? {}).filter(
    (name) => !isAbout(countIn(after, name), countIn(before, name)),
  );
}

/** A measure that has fallen far enough to count as a loss. */
export interface Drop {
  readonly measure: string;
  readonly had: number;
  readonly has: number;
}

const hasLost = ({ had, has }: Drop, share: number): boolean => had - has >= Math.max(MIN_LOST, had * share);

/** Compares two backups that were taken shortly after each other. */
export function suddenDrops(before: Backup, after: Backup): Drop[] {
  return suddenShares(contentsOf(before), contentsOf(after)).flatMap(([measure, share]) => {
    const [had = 0, has = 0] = [before, after].map((one) => countOf(one, measure, 'all'));
    return hasLost({ measure, had, has }, share) ? { measure, had, has } : [];
  });
}

/** The measures that two backups have in common, each with the fraction that must disappear. */
function suddenShares(
  before: BackupContents | undefined,
  after: BackupContents | undefined,
): (readonly [string, number])[] {
  // Keys include Events, which expire.
  if (before === undefined || after === undefined) return [['etcd keys', 1 / 2]];
  // In a small cluster, the objects of Kubernetes itself outnumber those of all applications.
  if (before.kinds === undefined || after.kinds === undefined)
    return [
      ['objects', 1 / 3],
      [OBJECTS_OUTSIDE_KUBE, 1 / 2],
    ];
  const left = new Set(after.namespaces);
  const { length: deleted } = before.namespaces.filter((name) => !left.has(name));
  // A clean-up of preview environments deletes several namespaces at once, and can take the only objects of a kind.
  if (deleted > 0) return [[APPLICATION_OBJECTS, deleted > 1 ? 9 / 10 : 2 / 3]];
  return [[APPLICATION_OBJECTS, 2 / 3], ...[...APPLICATION_KINDS].map((kind) => [kind, 1] as const)];
}

/** The measures that have a usual level after this backup. The levels of the kinds replace that of the total. */
export function measuresWithLevel(backup: Backup, earlier: readonly string[]): Set<string> {
  const { kinds } = contentsOf(backup) ?? {};
  if (kinds === undefined) return new Set([OBJECTS_OUTSIDE_KUBE, ...earlier]);
  return new Set([
    APPLICATION_OBJECTS,
    ...Object.keys(kinds),
    ...earlier.filter((measure) => !TOTALS.has(measure)),
  ]);
}

export const isTotal = ({ measure }: Pick<Drop, 'measure'>): boolean =>
  measure === APPLICATION_OBJECTS || TOTALS.has(measure);

const isAboutApplications = (measure: string): boolean =>
  measure === APPLICATION_OBJECTS || APPLICATION_KINDS.has(measure);

/** How long a count must last to become the usual level. A shorter rise is a burst, whose end is no loss. */
export const settlingTimeMs = (measure: string): number => (isAboutApplications(measure) ? DAY : 7 * DAY);

/** @param drop from the usual level */
export function isLossOfLevel(drop: Drop): boolean {
  const { measure, had, has } = drop;
  if (!isAboutApplications(measure)) return hasLost(drop, TOTALS.has(measure) ? 1 / 2 : 9 / 10);
  return hasLost(drop, 1 / 2) || (has === 0 && had >= MIN_LOST_OF_WHOLE_KIND);
}

/** Like `suddenDrops`, but also takes the earlier backup's counts for the usual levels. */
export function mayHaveLostContent(before: Backup, after: Backup, lasting: Names): boolean {
  const isLost = (measure: string): boolean => {
    const [had = 0, has = had] = [before, after].map((one) => countOf(one, measure, lasting));
    return isLossOfLevel({ measure, had, has });
  };
  return suddenDrops(before, after).length > 0 || [...measuresWithLevel(before, [])].some(isLost);
}

/** True if a count is not clearly below an earlier count. */
export const isAbout = (count: number | undefined, earlier: number): boolean => (count ?? 0) >= 0.9 * earlier;
