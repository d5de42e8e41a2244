import { z } from 'zod';
import { DAY } from '../durations.ts';
import { CLOCK_TOLERANCE_MS } from './backup-times.ts';
import type { ProofRecord } from './backup.ts';
import {
  BACKUP_TIME_LIMIT_MS,
  contentsOf,
  latestBackupFirst,
  millisecondsBetween,
  type BackupState,
} from './catalogue.ts';

const count = z.number().int().min(0).max(10_000);

/** Retention rules. A backup that no rule keeps is removed. */
export const retentionSchema = z.strictObject({
  /** The number of most recent backups to keep, regardless of age. */
  last: count.default(3),
  /**
   * The number of hours for which the latest backup of each hour is kept. The other periods work the same way.
   * Periods without a backup do not count.
   */
  hourly: count.default(24),
  daily: count.default(7),
  weekly: count.default(4),
  /** Absent instead of 0, because release 0.2.0 refuses rules that have it. */
  monthly: count.optional(),
});
export type Retention = z.output<typeof retentionSchema>;

export const RETENTION_RULES = retentionSchema.keyof().options;
export const DEFAULT_RETENTION: Retention = retentionSchema.parse({});

/** Returns `rules` with some of them changed. */
export function withRules(rules: Retention, changes: Partial<Retention>): Retention {
  const { monthly = 0, ...others } = { ...rules, ...changes };
  return monthly === 0 ? others : { ...others, monthly };
}

/** The rules and pins of a zone. */
interface RetentionPolicy {
  readonly rules: Retention;
  /** The pins that protect backups from removal, keyed by backup name. */
  readonly pins: Readonly<Record<string, { readonly actor: string }>>;
  /** More backups to keep, each with the reason. */
  readonly needed?: readonly (readonly [backup: string, because: string])[];
}

export interface RetainedBackup {
  readonly backup: string;
  /** The reasons for keeping it: `pinned by alice`, `newest proven`, `last`, `hourly 2026-01-31T12` … */
  readonly because: readonly string[];
}

export interface RetentionPlan {
  readonly keep: readonly RetainedBackup[];
  /** The names of the backups to remove, oldest first. */
  readonly remove: readonly string[];
}

export interface RetentionCandidate {
  readonly backup: string;
  readonly state: BackupState;
  /** ISO 8601, UTC. */
  readonly startedAt: string;
  /** Distinguishes zones that had the same name. A backup without a claim is attributed to the latest zone. */
  readonly claim?: { readonly zoneCreatedAt: string; readonly oneShot?: true | undefined };
  readonly proofs?: readonly Pick<ProofRecord, 'contents'>[];
  /** It may be of a copy, have an unsaved key, or be about to expire below a delete marker. It displaces no other backup. */
  readonly isDoubtful?: boolean;
}

const BEST_FIRST: readonly BackupState[] = ['proven', 'partly proven', 'unproven', 'archived', 'missing'];
/** The rules are applied to each of these sets, so that no backup displaces a better one. */
const TIERS = BEST_FIRST.map((_, at) => BEST_FIRST.slice(0, at + 1));

/**
 * Decides which backups to remove. Pinned, running and unreadable backups and the newest proven one are always kept.
 * Abandoned ones are always removed. An unproven or partly proven backup never displaces a proven one. Nor does a zone
 * displace the backups of an earlier zone with its name.
 *
 * @param now milliseconds since the epoch. A backup with a later date is kept, and displaces no other.
 */
export function planRetention(
  candidates: readonly RetentionCandidate[],
  { rules, pins, needed = [] }: RetentionPolicy,
  now = Infinity,
): RetentionPlan {
  const latestFirst = candidates.toSorted(latestBackupFirst);
  const isFuture = ({ startedAt }: RetentionCandidate) => Date.parse(startedAt) > now + CLOCK_TOLERANCE_MS;
  const current = latestFirst.filter((one) => !isFuture(one));
  const counted = current.filter((one) => !isInterrupted(one, current));
  const reasons = new Map<string, Set<string>>(latestFirst.map(({ backup }) => [backup, new Set()]));
  const keep = ({ backup }: RetentionCandidate, because: string) => reasons.get(backup)?.add(because);
  const proven = counted.filter(({ state }) => state === 'proven');
  const [newest] = proven;
  // While proofs cannot run, every scheduled run adds an unproven backup. After a day, the rules thin those out too.
  const isStale = ({ state, startedAt }: RetentionCandidate) =>
    newest !== undefined &&
    state === 'unproven' &&
    Date.parse(counted[0]?.startedAt ?? '') - Date.parse(startedAt) > DAY;
  for (const one of latestFirst) {
    const pin = pins[one.backup];
    if (pin !== undefined) keep(one, `pinned by ${pin.actor}`);
    if (isInterrupted(one, current)) continue;
    if (one === newest) keep(one, 'newest proven');
    if (one.state === 'under way' || one.state === 'unreadable') keep(one, one.state);
    if (one.state === 'unproven' && mayStillRun(one, current)) keep(one, 'its proof may still be running');
    const isLater =
      newest === undefined ||
      (Date.parse(one.startedAt) >= Date.parse(newest.startedAt) && one.state !== 'proven');
    if (isFuture(one)) keep(one, 'dated in the future');
    else if (isLater && !isStale(one) && one.state !== 'under way' && one.state !== 'abandoned')
      keep(one, 'newer than any proven');
  }
  for (const [backup, because] of needed) reasons.get(backup)?.add(because);
  // An unknown retention rule comes from a newer release and might keep any backup, so keep them all.
  for (const rule of Object.keys(rules).filter((name) => !(name in retentionSchema.shape)))
    for (const one of latestFirst) keep(one, `unknown rule "${rule}": upgrade zonewright`);
  const latestZone = counted.find(({ claim }) => claim)?.claim?.zoneCreatedAt;
  for (const ofZone of Map.groupBy(counted, ({ claim }) => claim?.zoneCreatedAt ?? latestZone).values()) {
    const provenOfZone = ofZone.filter(({ state }) => state === 'proven');
    if (provenOfZone[0] && provenOfZone[0] !== newest)
      keep(provenOfZone[0], 'newest proven of an earlier cluster');
    const certain = ofZone.filter(({ isDoubtful }) => !isDoubtful);
    const certainlyProven = certain.filter(({ state }) => state === 'proven');
    if (certainlyProven[0] && provenOfZone[0]?.isDoubtful)
      keep(certainlyProven[0], 'newest proven without a doubt');
    keepDeletedNamespaces(certainlyProven, keep);
    for (const group of [certain, ofZone])
      for (const states of TIERS)
        keepByRules(
          group.filter(({ state }) => states.includes(state)),
          rules,
          keep,
        );
  }
  const kept = latestFirst.map(({ backup }) => ({ backup, because: [...(reasons.get(backup) ?? [])] }));
  return {
    keep: kept.filter(({ because }) => because.length > 0),
    remove: kept
      .filter(({ because }) => because.length === 0)
      .map(({ backup }) => backup)
      .toReversed(),
  };
}

const mayStillRun = (one: RetentionCandidate, [newest = one]: readonly RetentionCandidate[]): boolean =>
  millisecondsBetween(one, newest) <= BACKUP_TIME_LIMIT_MS;

/**
 * True for the unfinished backup of a killed one-shot command, once a backup from the next 24 hours is proven. Until its time limit,
 * the command may still be running.
 */
const isInterrupted = (one: RetentionCandidate, all: readonly RetentionCandidate[]): boolean =>
  one.claim?.oneShot === true &&
  (one.state === 'under way' || one.state === 'unproven') &&
  !mayStillRun(one, all) &&
  all.some((other) => {
    const later = millisecondsBetween(one, other);
    const isSameCluster = other.claim === undefined || other.claim.zoneCreatedAt === one.claim?.zoneCreatedAt;
    return other.state === 'proven' && isSameCluster && later > 0 && later < DAY;
  });

/** A few backups in a row would otherwise displace the last copy of a deleted namespace within minutes. */
function keepDeletedNamespaces(
  latestFirst: readonly RetentionCandidate[],
  keep: (one: RetentionCandidate, because: string) => void,
): void {
  const seen = new Set<string>();
  let next: RetentionCandidate | undefined;
  for (const one of latestFirst) {
    const { namespaces, unlisted } = contentsOf(one) ?? {};
    if (namespaces === undefined || unlisted !== undefined) continue;
    const gone = namespaces.find((name) => !seen.has(name));
    if (gone !== undefined && next !== undefined && millisecondsBetween(next, latestFirst[0] ?? next) < DAY)
      keep(one, `last with namespace ${gone}`);
    for (const name of namespaces) seen.add(name);
    next = one;
  }
}

function keepByRules(
  latestFirst: readonly RetentionCandidate[],
  rules: Retention,
  keep: (one: RetentionCandidate, because: string) => void,
): void {
  for (const one of latestFirst.slice(0, rules.last)) keep(one, 'last');
  for (const [rule, bucketOf] of Object.entries(BUCKETS)) {
    const buckets = Map.groupBy(latestFirst, ({ startedAt }) => bucketOf(startedAt));
    const latest = [...buckets].slice(0, rules[rule as keyof typeof BUCKETS] ?? 0);
    for (const [bucket, [first]] of latest) if (first) keep(first, `${rule} ${bucket}`);
  }
}

/** Rules that keep every backup that either `a` or `b` keeps. */
export const mergeRetentionRules = (a: Retention, b: Retention): Retention =>
  // Starting from `a` keeps the rules of a newer release, so that `planRetention` sees them.
  withRules(
    a,
    Object.fromEntries(RETENTION_RULES.map((rule) => [rule, Math.max(a[rule] ?? 0, b[rule] ?? 0)])),
  );

/** Formats the rules: `last 3, hourly 24, daily 7, weekly 4`. */
export const retentionRulesText = ({ last, hourly, daily, weekly, monthly }: Retention): string =>
  `last ${last}, hourly ${hourly}, daily ${daily}, weekly ${weekly}${monthly ? `, monthly ${monthly}` : ''}`;

const BUCKETS = {
  hourly: (at: string) => at.slice(0, 13),
  daily: (at: string) => at.slice(0, 10),
  /** Identifies a week by the date of its Monday. */
  weekly: (at: string) => {
    const day = Math.floor(Date.parse(at) / DAY);
    // The epoch began on a Thursday.
    return new Date((day - ((day + 3) % 7)) * DAY).toISOString().slice(0, 10);
  },
  monthly: (at: string) => at.slice(0, 7),
} as const;
