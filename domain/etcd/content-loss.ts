/**
 * Notices that a cluster has lost much of its content, and pins the last backup from before the loss. Each backup is compared
 * with the previous backup, which shows a sudden loss, and with the usual level of each kind, which also shows a slow loss.
 */
import { DAY } from '../durations.ts';
import { CLOCK_TOLERANCE_MS } from './backup-times.ts';
import { contentsOf, isProven, isSafetyBackup, millisecondsBetween, type Backup } from './catalogue.ts';
import {
  countOf,
  isAbout,
  isLossOfLevel,
  isTotal,
  measuresWithLevel,
  MIN_LOST,
  settlingTimeMs,
  suddenDrops,
  type Drop,
} from './content-measures.ts';
import { withFinding, withFindingsClosed } from './findings.ts';
import type { ContentCheck, Finding, RetentionRecord } from './retention-record.ts';

type Levels = NonNullable<ContentCheck['levels']>;

/** After this long below its usual level without a loss, a cluster is taken to have shrunk on purpose. */
const LEVEL_LIFETIME_MS = 90 * DAY;
const MAX_NAMED_DROPS = 3;

/**
 * Checks each proven backup that has not been checked yet. A loss is pinned once, so a user can release the backup.
 *
 * @param backups those of one history, latest first
 * @param now milliseconds since the epoch. A backup with a later date waits, so that it hides no other backup from the check.
 */
export function withLossesPinned(
  record: RetentionRecord,
  backups: readonly Backup[],
  now: number,
): RetentionRecord {
  // A safety backup holds a state that a restore has already replaced.
  const regular = backups.filter((one) => !isSafetyBackup(one) && !record.removing.includes(one.backup));
  const isUnchecked = (one: Backup): boolean =>
    isProven(one) &&
    one.startedAt > (record.contentCheck?.upTo ?? '') &&
    Date.parse(one.startedAt) <= now + CLOCK_TOLERANCE_MS;
  return regular.reduceRight(
    (checked, after, at) =>
      isUnchecked(after) ? withBackupChecked(checked, after, regular.slice(at + 1)) : checked,
    record,
  );
}

/** @param earlier latest first */
function withBackupChecked(
  record: RetentionRecord,
  after: Backup,
  earlier: readonly Backup[],
): RetentionRecord {
  const { levels = {}, lastLoss } = record.contentCheck ?? {};
  const sinceLoss = earlier.filter(({ startedAt }) => startedAt >= (lastLoss?.at ?? ''));
  const belowLevel = Object.entries(levels)
    .map(([measure, { count }]) => ({
      measure,
      had: count,
      has: countOf(after, measure, 'lasting') ?? count,
    }))
    .filter(isLossOfLevel);
  const sudden = suddenLosses(after, sinceLoss);
  const startsCounting = hasKinds(after) && earlier.length > 0 && !earlier.some(hasKinds);
  const levelsSince = startsCounting ? after.startedAt : record.contentCheck?.levelsSince;
  // The first levels may have been taken during a burst. Until they have settled, they keep a backup but raise no alarm.
  const isSettled = ({ measure }: Drop): boolean =>
    levelsSince === undefined ||
    millisecondsBetween({ startedAt: levelsSince }, after) > settlingTimeMs(measure);
  const losses = [...sudden, ...belowLevel.flatMap((drop) => lossesOfLevel(drop, earlier))];
  const findings = findingsOfLosses(
    losses,
    after,
    sinceLoss,
    sudden.length > 0 || belowLevel.some(isSettled),
  );
  const [found] = findings;
  const contentCheck = {
    ...record.contentCheck,
    upTo: after.startedAt,
    ...(levelsSince && { levelsSince }),
    levels: nextLevels(levels, belowLevel, after, earlier),
    ...(found && {
      lastLoss: { at: found.at, reason: found.reason, backup: found.backup, foundAfter: after.backup },
    }),
  };
  return {
    ...findings.reduce(
      withFinding,
      withFindingsClosed(record, (one) => isCuredBy(after, one)),
    ),
    contentCheck,
  };
}

const hasKinds = (backup: Backup): boolean => contentsOf(backup)?.kinds !== undefined;

const isCuredBy = (backup: Backup, { lost, at }: Finding): boolean =>
  lost !== undefined &&
  at < backup.startedAt &&
  Object.entries(lost).every(([measure, had]) => isAbout(countOf(backup, measure, 'all'), had));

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
function lossesOfLevel({ measure, had: level, has }: Drop, earlier: readonly Backup[]): Loss[] {
  const proven = earlier.filter(isProven);
  const lossSince = (before: Backup): Loss => ({
    measure,
    had: countOf(before, measure, 'lasting') ?? 0,
    has,
    before,
  });
  return [
    ...proven.slice(0, 1).map(lossSince).filter(isLossOfLevel),
    ...lastAtLevel(proven, measure, level).map(lossSince),
  ].filter(({ had }) => had > has);
}

/** The newest backup that has about the usual count or, if there is none, about the highest count that is left. */
function lastAtLevel(backups: readonly Backup[], measure: string, level: number): Backup[] {
  const counts = backups.map((one) => countOf(one, measure, 'lasting') ?? 0);
  const wanted = counts.some((count) => isAbout(count, level)) ? level : Math.max(...counts);
  return backups.filter((_, at) => isAbout(counts[at], wanted)).slice(0, 1);
}

/** One finding for each backup to keep. Only the first is reported, so that a user acknowledges a loss once. */
function findingsOfLosses(
  losses: readonly Loss[],
  after: Backup,
  earlier: readonly Backup[],
  isCertain: boolean,
): Finding[] {
  const lost = Object.fromEntries(losses.toReversed().map(({ measure, had }) => [measure, had]));
  const findings = [...Map.groupBy(losses, ({ before }) => before)].map(
    ([{ backup, startedAt: takenAt }, drops], at): Finding => ({
      kind: 'loss',
      backup,
      takenAt,
      at: after.startedAt,
      reason: reasonOf(drops),
      isOpen: isCertain && at === 0,
      lost,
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
function nextLevels(
  levels: Levels,
  drops: readonly Drop[],
  after: Backup,
  earlier: readonly Backup[],
): Levels {
  const next: Levels = {};
  for (const measure of measuresWithLevel(after, Object.keys(levels))) {
    const has = countOf(after, measure, 'lasting') ?? 0;
    const { count = 0, at = after.startedAt } = levels[measure] ?? {};
    // The loss of one kind also explains the fall of the total.
    const hasEnded =
      drops.some((drop) => drop.measure === measure || isTotal({ measure })) ||
      millisecondsBetween({ startedAt: at }, after) > LEVEL_LIFETIME_MS;
    const kept = hasEnded && !isAbout(has, count) ? 0 : count;
    const level = Math.max(kept, settledCount({ measure, had: kept, has }, after, earlier));
    if (level > 0) next[measure] = { count: level, at: isAbout(has, level) ? after.startedAt : at };
  }
  return next;
}

/** The lowest count during the measure's settling time, and in the last backup before that time. */
function settledCount({ measure, had: level, has }: Drop, after: Backup, earlier: readonly Backup[]): number {
  let lowest = has;
  for (const one of earlier) {
    // An even lower count would not change the level.
    if (lowest <= level) break;
    const count = countOf(one, measure, 'lasting');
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
  { levels = {} }: ContentCheck,
  backups: readonly Backup[],
  now: number,
): [string, string][] {
  const proven = backups.filter(isProven);
  const [newest] = proven;
  return Object.entries(levels).flatMap(([measure, { count, at }]) => {
    const has = (newest && countOf(newest, measure, 'lasting')) ?? count;
    if (count < MIN_LOST || isAbout(has, count) || now - Date.parse(at) > LEVEL_LIFETIME_MS) return [];
    return lastAtLevel(proven, measure, count).map(({ backup }): [string, string] => [
      backup,
      `has more ${measure} than later backups`,
    ]);
  });
}
