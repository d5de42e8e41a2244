/**
 * Notices that a cluster has lost much of its content, and pins the last backup from before the loss. Each backup is compared
 * with the previous backup, which shows a sudden loss, and with the usual level of each kind, which also shows a slow loss.
 * The levels cover the lasting namespaces, by name. A loss and its cure are judged over the same names.
 */
import { DAY, HOUR } from '../durations.ts';
import { CLOCK_TOLERANCE_MS } from './backup-times.ts';
import { contentsOf, isProven, isSafetyBackup, millisecondsBetween, type Backup } from './catalogue.ts';
import {
  countOf,
  countOnlyIn,
  hasTooManyRecent,
  isAbout,
  isCountedByNamespace,
  isLossOfLevel,
  isTotal,
  lastingNamespacesOf,
  measuresWithLevel,
  MIN_LOST,
  settlingTimeMs,
  shrunkNamespaces,
  suddenDrops,
  type Drop,
  type Names,
} from './content-measures.ts';
import { findingsOf, withFinding } from './findings.ts';
import { mayHaveNamespace } from './latest.ts';
import type { ContentCheck, Finding, RetentionRecord } from './retention-record.ts';

type Levels = NonNullable<ContentCheck['levels']>;
type Bursts = NonNullable<ContentCheck['bursts']>;

/** After this long below its usual level without a loss, a cluster is taken to have shrunk on purpose. */
const LEVEL_LIFETIME_MS = 90 * DAY;
const MAX_NAMED_DROPS = 3;
/** A burst lasts at most a day. The rest allows for a daily schedule's delays and for daylight saving. */
const BURST_MS = 26 * HOUR;
/** The objects of a burst may have been a new application after all. */
const BURST_KEPT_MS = 7 * DAY;

/**
 * Checks each proven backup that has not been checked yet. A loss is pinned once, so a user can release the backup.
 *
 * @param backups those of one history, latest first
 * @param now milliseconds since the epoch. A backup with a later date waits, so that it hides no other backup from the check.
 * @param since the start time of the history's first backup
 */
export function withLossesPinned(
  record: RetentionRecord,
  backups: readonly Backup[],
  now: number,
  since: string,
): RetentionRecord {
  // A safety backup holds a state that a restore has already replaced.
  const regular = backups.filter((one) => !isSafetyBackup(one) && !record.removing.includes(one.backup));
  const isUnchecked = (one: Backup): boolean =>
    isProven(one) &&
    one.startedAt > (record.contentCheck?.upTo ?? '') &&
    Date.parse(one.startedAt) <= now + CLOCK_TOLERANCE_MS;
  return regular.reduceRight(
    (checked, after, at) =>
      isUnchecked(after)
        ? withBackupChecked(withLossesCured(checked, after), after, regular.slice(at + 1), since)
        : checked,
    record,
  );
}

interface Comparison {
  /** The backup to check. */
  readonly after: Backup;
  /** Latest first. */
  readonly earlier: readonly Backup[];
  /** The namespaces that the levels cover. */
  readonly lasting: Names;
}

/** @param earlier latest first */
function withBackupChecked(
  record: RetentionRecord,
  after: Backup,
  earlier: readonly Backup[],
  since: string,
): RetentionRecord {
  const { levels = {}, lastLoss, bursts = [], lastingNamespaces = [] } = record.contentCheck ?? {};
  const lasting = nextLastingNamespaces(lastingNamespaces, after, earlier);
  const comparison = { after, earlier, lasting };
  const sinceLoss = earlier.filter(({ startedAt }) => startedAt >= (lastLoss?.at ?? ''));
  const belowLevel = dropsBelow(levels, comparison);
  const drops = suddenLosses(after, sinceLoss);
  const sudden = drops.filter((drop) => !isEndOfBurst(drop, comparison, since));
  const startsCounting = hasKinds(after) && earlier.length > 0 && !earlier.some(hasKinds);
  const levelsSince = startsCounting ? after.startedAt : record.contentCheck?.levelsSince;
  const ofLevels = belowLevel.flatMap((drop) => lossesOfLevel(drop, comparison));
  // Once the backup that showed the end of a burst is gone, the next one is compared with the peak again.
  const isFromBurst = ({ before }: Loss): boolean => bursts.some(({ backup }) => backup === before.backup);
  const awaitsContent = [...sudden, ...ofLevels].every(
    (loss) => !isFromBurst(loss) && hadLasted(loss, earlier, since),
  );
  const findings = findingsOfLosses(
    { sudden, ofLevels },
    { ...comparison, earlier: sinceLoss },
    sudden.length > 0 || belowLevel.some((drop) => isSettled(drop, levelsSince, after)),
  ).map((one) => (one.isOpen && awaitsContent ? { ...one, awaitsContent } : one));
  const [found] = findings;
  const contentCheck = {
    ...record.contentCheck,
    upTo: after.startedAt,
    ...(levelsSince && { levelsSince }),
    levels: nextLevels(levels, belowLevel, comparison),
    lastingNamespaces: [...lasting],
    bursts: nextBursts(bursts, sudden.length > 0 ? undefined : drops[0]?.before, comparison),
    ...(found && {
      lastLoss: { at: found.at, reason: found.reason, backup: found.backup, foundAfter: after.backup },
    }),
  };
  return { ...findings.reduce(withFinding, record), contentCheck };
}

const dropsBelow = (levels: Levels, { after, lasting }: Comparison): Drop[] =>
  Object.entries(levels)
    .map(([measure, { count }]) => ({ measure, had: count, has: countOf(after, measure, lasting) ?? count }))
    .filter(isLossOfLevel);

/** The first levels may have been taken during a burst. Until they have settled, they keep a backup but raise no alarm. */
const isSettled = ({ measure }: Drop, levelsSince: string | undefined, after: Backup): boolean =>
  levelsSince === undefined ||
  millisecondsBetween({ startedAt: levelsSince }, after) > settlingTimeMs(measure);

const hasKinds = (backup: Backup): boolean => contentsOf(backup)?.kinds !== undefined;

/** A restored namespace has a new creation time, so only its name tells it from a preview. */
function nextLastingNamespaces(known: readonly string[], after: Backup, earlier: readonly Backup[]): Names {
  // An older release may have checked the previous backup.
  const seen = new Set([after, ...earlier.filter(isProven).slice(0, 1)].flatMap(lastingNamespacesOf));
  const isBackedUp = (name: string): boolean =>
    [after, ...earlier].some((one) => contentsOf(one)?.namespaces.includes(name));
  return new Set([...seen, ...known.filter((name) => !seen.has(name) && isBackedUp(name))]);
}

/** Closes the losses whose content is back. That content is the usual level again at once, so that a second loss is noticed. */
function withLossesCured(record: RetentionRecord, backup: Backup): RetentionRecord {
  const cured = findingsOf(record).filter(
    (one) => (one.isOpen || one.awaitsContent) && isCuredBy(backup, one),
  );
  const { contentCheck = { upTo: '' } } = record;
  const lasting = new Set(
    [contentCheck.lastingNamespaces, ...cured.map((one) => one.namespaces)].flatMap((names) => names ?? []),
  );
  const levels = { ...contentCheck.levels };
  for (const [measure, had] of cured.flatMap(({ lost = {} }) => Object.entries(lost))) {
    const count = Math.min(had, countOf(backup, measure, lasting) ?? 0);
    if (measuresWithLevel(backup, []).has(measure) && count > (levels[measure]?.count ?? 0))
      levels[measure] = { count, at: backup.startedAt };
  }
  return {
    ...record,
    findings: findingsOf(record).map((one) =>
      cured.includes(one) ? { ...one, isOpen: false, awaitsContent: false } : one,
    ),
    contentCheck: { ...contentCheck, levels, lastingNamespaces: [...lasting] },
  };
}

function isCuredBy(backup: Backup, { lost, at, namespaces, needsLasting }: Finding): boolean {
  if (lost === undefined || backup.startedAt <= at) return false;
  const hasAll = (count: (measure: string) => number | undefined): boolean =>
    Object.entries(lost).every(([measure, had]) => isAbout(count(measure), had));
  if (namespaces !== undefined && isCountedByNamespace(backup))
    return hasAll((measure) => countOnlyIn(backup, measure, new Set(namespaces)));
  if (needsLasting || hasTooManyRecent(backup))
    return hasAll((measure) => countOf(backup, measure, new Set()));
  // In the proof of an earlier release, a restored namespace shows only by its name.
  const areBack = (namespaces ?? []).every((name) => mayHaveNamespace(backup, name));
  return hasAll((measure) => countOf(backup, measure, areBack ? 'all' : new Set()));
}

/** True if the count has only returned to where it was in the day before its peak. On its first day, a cluster has no usual count. */
const isEndOfBurst = (
  { measure, has, before }: Loss,
  { after, earlier }: Comparison,
  since: string,
): boolean =>
  hasKinds(after) &&
  millisecondsBetween({ startedAt: since }, after) >= DAY &&
  earlier.some(
    (one) =>
      millisecondsBetween(one, before) <= BURST_MS && isAbout(has, countOf(one, measure, 'all') ?? Infinity),
  );

/** False if the lost objects may have been a burst. An acknowledgement must silence a burst that recurs. */
const hadLasted = ({ measure, has, before }: Loss, earlier: readonly Backup[], since: string): boolean =>
  millisecondsBetween({ startedAt: since }, before) >= DAY &&
  !earlier.some(
    (one) =>
      one.startedAt < before.startedAt &&
      millisecondsBetween(one, before) <= BURST_MS &&
      isAbout(has, countOf(one, measure, 'all') ?? Infinity),
  );

/**
 * A burst is remembered for as long as its last backup exists.
 *
 * @param peak the backup from before the end of a burst, if `after` shows that end
 */
const nextBursts = (bursts: Bursts, peak: Backup | undefined, { after, earlier }: Comparison): Bursts => [
  ...bursts.filter(({ backup }) => earlier.some((one) => one.backup === backup)),
  ...(peak ? [{ backup: peak.backup, at: after.startedAt }] : []),
];

interface Loss extends Drop {
  /** The backup that has what was lost. */
  readonly before: Backup;
}

/** A backup that was not counted by kind has few levels, so it is compared with all backups of the preceding 24 hours. */
function suddenLosses(after: Backup, earlier: readonly Backup[]): Loss[] {
  const larger = earlier
    .filter(isProven)
    .filter((one, at) => at === 0 || (!hasKinds(after) && millisecondsBetween(one, after) <= DAY))
    .filter((one) => suddenDrops(one, after).length > 0);
  const sizeOf = (one: Backup): number =>
    countOf(one, larger.every(contentsOf) ? 'objects' : 'etcd keys', 'all') ?? 0;
  const before = larger.find((one) => sizeOf(one) >= 0.95 * Math.max(...larger.map(sizeOf)));
  return before === undefined ? [] : suddenDrops(before, after).map((drop) => ({ ...drop, before }));
}

/** Names the last backup that was at the usual level, and the previous backup if the count has fallen sharply since then too. */
function lossesOfLevel({ measure, had: level, has }: Drop, { earlier, lasting }: Comparison): Loss[] {
  const proven = earlier.filter(isProven);
  const lossSince = (before: Backup): Loss => ({
    measure,
    had: countOf(before, measure, lasting) ?? 0,
    has,
    before,
  });
  return [
    ...proven.slice(0, 1).map(lossSince).filter(isLossOfLevel),
    ...lastAtLevel(proven, measure, level, lasting).map(lossSince),
  ].filter(({ had }) => had > has);
}

/** The newest backup that has about the usual count or, if there is none, about the highest count that is left. */
function lastAtLevel(backups: readonly Backup[], measure: string, level: number, lasting: Names): Backup[] {
  const counts = backups.map((one) => countOf(one, measure, lasting) ?? 0);
  const wanted = counts.some((count) => isAbout(count, level)) ? level : Math.max(...counts);
  return backups.filter((_, at) => isAbout(counts[at], wanted)).slice(0, 1);
}

/** One finding for each backup to keep. Only the first is reported, so that a user acknowledges a loss once. */
function findingsOfLosses(
  { sudden, ofLevels }: Readonly<Record<'sudden' | 'ofLevels', readonly Loss[]>>,
  { after, earlier, lasting }: Comparison,
  isCertain: boolean,
): Finding[] {
  const losses = [...sudden, ...ofLevels];
  // Only a sudden loss includes recent namespaces.
  const shrunk = sudden.flatMap(({ before, measure }) => shrunkNamespaces(before, after, measure));
  const cure = cureOf(losses, new Set([...lasting, ...shrunk]));
  const findings = [...Map.groupBy(losses, ({ before }) => before)].map(
    ([{ backup, startedAt: takenAt }, drops], at): Finding => ({
      kind: 'loss',
      backup,
      takenAt,
      at: after.startedAt,
      reason: reasonOf(drops),
      isOpen: isCertain && at === 0,
      ...cure,
    }),
  );
  const [first] = findings;
  // If proofs could not run for a while, an unproven backup is closer to the loss.
  const closer = earlier
    .slice(0, Math.max(0, earlier.findIndex(isProven)))
    .find(
      (one) => one.state === 'unproven' && Number(one.snapshot?.keys) > 1.25 * Number(after.snapshot?.keys),
    );
  return first && closer ? [...findings, { ...first, backup: closer.backup, isOpen: false }] : findings;
}

/** What a later backup must have, and in which namespaces. */
function cureOf(
  losses: readonly Loss[],
  names: Names,
): Pick<Finding, 'lost' | 'namespaces' | 'needsLasting'> {
  const countsOf = (count: (loss: Loss) => number): Record<string, number> =>
    Object.fromEntries(losses.toReversed().map((loss) => [loss.measure, count(loss)]));
  if (losses.some(({ before }) => hasTooManyRecent(before)))
    return { lost: countsOf(({ had }) => had), needsLasting: true };
  if (!losses.every(({ before }) => isCountedByNamespace(before)))
    return { lost: countsOf(({ had }) => had) };
  return {
    lost: countsOf(({ before, measure }) => countOnlyIn(before, measure, names)),
    namespaces: [...names].filter((name) => losses.some(({ before }) => mayHaveNamespace(before, name))),
  };
}

/** A total is named alone, because its parts would only repeat it. */
function reasonOf(drops: readonly Drop[]): string {
  const distinct = drops.filter(
    (drop, at) => drops.findIndex(({ measure }) => measure === drop.measure) === at,
  );
  const totals = distinct.filter(isTotal);
  return (totals.length > 0 ? totals.slice(0, 1) : distinct.slice(0, MAX_NAMED_DROPS))
    .map(({ measure, had, has }) => `the number of ${measure} fell from ${had} to ${has}`)
    .join(', and ');
}

/** A level rises with a count that lasts. It falls only with a loss, or at the end of its lifetime. */
function nextLevels(levels: Levels, drops: readonly Drop[], comparison: Comparison): Levels {
  const { after, lasting } = comparison;
  const next: Levels = {};
  for (const measure of measuresWithLevel(after, Object.keys(levels))) {
    const has = countOf(after, measure, lasting) ?? 0;
    const { count = 0, at = after.startedAt } = levels[measure] ?? {};
    // The loss of one kind also explains the fall of the total.
    const hasEnded =
      drops.some((drop) => drop.measure === measure || isTotal({ measure })) ||
      millisecondsBetween({ startedAt: at }, after) > LEVEL_LIFETIME_MS;
    const kept = hasEnded && !isAbout(has, count) ? 0 : count;
    const level = Math.max(kept, settledCount({ measure, had: kept, has }, comparison));
    if (level > 0) next[measure] = { count: level, at: isAbout(has, level) ? after.startedAt : at };
  }
  return next;
}

/** The lowest count during the measure's settling time, and in the last backup before that time. */
function settledCount({ measure, had: level, has }: Drop, { after, earlier, lasting }: Comparison): number {
  let lowest = has;
  for (const one of earlier) {
    // An even lower count would not change the level.
    if (lowest <= level) break;
    const count = countOf(one, measure, lasting);
    if (count === undefined) continue;
    lowest = Math.min(lowest, count);
    if (millisecondsBetween(one, after) >= settlingTimeMs(measure)) break;
  }
  return lowest;
}

/**
 * The backups that retention must not delete, because the later backups have clearly less of some kind. If that decline goes on, they
 * turn out to be the last from before a loss.
 *
 * @param backups those of one history, latest first
 * @returns each backup's name with the reason
 */
export function backupsBeforeDecline(
  { levels = {}, lastingNamespaces, bursts = [] }: ContentCheck,
  backups: readonly Backup[],
  now: number,
): [string, string][] {
  const proven = backups.filter(isProven);
  const [newest] = proven;
  const lasting = new Set(lastingNamespaces);
  const declines = Object.entries(levels).flatMap(([measure, { count, at }]) => {
    const has = (newest && countOf(newest, measure, lasting)) ?? count;
    if (count < MIN_LOST || isAbout(has, count) || now - Date.parse(at) > LEVEL_LIFETIME_MS) return [];
    return lastAtLevel(proven, measure, count, lasting).map(({ backup }): [string, string] => [
      backup,
      `has more ${measure} than later backups`,
    ]);
  });
  const peaks = bursts.filter(({ at }) => now - Date.parse(at) < BURST_KEPT_MS);
  return [...declines, ...peaks.map(({ backup }): [string, string] => [backup, 'last of a burst'])];
}
