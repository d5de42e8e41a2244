/** Notices that a cluster has lost much of its content, and pins the last backup from before the loss. */
import { DAY } from '../durations.ts';
import { contentsOf, isProven, type Backup, isSafetyBackup } from './catalogue.ts';
import type { RetentionRecord } from './retention-record.ts';
import { CLOCK_TOLERANCE_MS } from './backup-times.ts';

/** The actor of the pins that this file adds. */
const LOSS_ACTOR = 'the content check';
/** A smaller drop is routine even in a tiny cluster. */
const MIN_LOST = 10;

interface Measure {
  readonly what: string;
  readonly of: (backup: Backup) => number | undefined;
  /** The fraction that must disappear to count as a loss of content. */
  readonly share: number;
}

const BY_CONTENTS: readonly Measure[] = [
  { what: 'objects', of: (one) => contentsOf(one)?.objects, share: 1 / 3 },
  // In a small cluster, the objects of Kubernetes itself outnumber those of all applications.
  { what: 'application objects', of: (one) => contentsOf(one)?.applicationObjects, share: 1 / 2 },
];
/** For backups whose contents are unknown. Keys include Events, which expire. */
const BY_KEYS: Measure = { what: 'etcd keys', of: (one) => Number(one.snapshot?.keys), share: 1 / 2 };

function lossBetween(before: Backup, after: Backup): string | undefined {
  for (const { what, of, share } of contentsOf(before) && contentsOf(after) ? BY_CONTENTS : [BY_KEYS]) {
    const [had = 0, has = 0] = [of(before), of(after)];
    if (had - has >= Math.max(MIN_LOST, had * share))
      return `the number of ${what} fell from ${had} to ${has}`;
  }
  return undefined;
}

interface Loss {
  readonly text: string;
  /** The proven backup from before the loss comes first. */
  readonly keep: readonly [Backup, ...Backup[]];
}

/**
 * Compares a backup with the previous proven backup, and with all proven backups of the preceding 24 hours, so that a
 * gradual loss counts too.
 *
 * @param earlier the backups of the same cluster since its last loss, latest first
 */
function findLoss(after: Backup, earlier: readonly Backup[]): Loss | undefined {
  const larger = earlier
    .filter(isProven)
    .filter((one, at) => at === 0 || Date.parse(after.startedAt) - Date.parse(one.startedAt) <= DAY)
    .filter((one) => lossBetween(one, after) !== undefined);
  const sizeOf = (one: Backup): number =>
    (larger.every(contentsOf) ? contentsOf(one)?.objects : BY_KEYS.of(one)) ?? 0;
  const before = larger.find((one) => sizeOf(one) >= 0.95 * Math.max(...larger.map(sizeOf)));
  if (before === undefined) return undefined;
  // If proofs could not run for a while, an unproven backup is closer to the loss.
  const closer = earlier
    .slice(0, earlier.indexOf(before))
    .find(
      (one) => one.state === 'unproven' && Number(one.snapshot?.keys) > 1.25 * Number(after.snapshot?.keys),
    );
  return { text: lossBetween(before, after) ?? '', keep: [before, ...(closer ? [closer] : [])] };
}

/**
 * Checks each proven backup that has not been checked yet. A loss is pinned once, so a user can release the backup.
 *
 * @param backups latest first
 * @param now milliseconds since the epoch. A backup with a later date waits, so that it hides no other backup from the
 * check.
 * @returns its argument if there is nothing to check
 */
export function withLossesPinned(
  record: RetentionRecord,
  backups: readonly Backup[],
  now: number,
): RetentionRecord {
  // A safety backup holds a state that a restore has already replaced.
  const unchecked = backups
    .filter((one) => isProven(one) && !isSafetyBackup(one))
    .filter(
      ({ startedAt }) =>
        startedAt > (record.contentCheck?.upTo ?? '') && Date.parse(startedAt) <= now + CLOCK_TOLERANCE_MS,
    );
  const [newest] = unchecked;
  if (newest === undefined) return record;
  const pins = { ...record.pins };
  let { lastLoss } = record.contentCheck ?? {};
  for (const after of unchecked.toReversed()) {
    const earlier = backups
      .slice(backups.indexOf(after) + 1)
      .filter(({ claim }) => claim?.zoneCreatedAt === after.claim?.zoneCreatedAt)
      .filter(
        ({ backup, startedAt }) => startedAt >= (lastLoss?.at ?? '') && !record.removing.includes(backup),
      );
    const loss = findLoss(after, earlier);
    if (loss === undefined) continue;
    for (const { backup } of loss.keep)
      pins[backup] ??= { actor: LOSS_ACTOR, reason: loss.text, at: new Date(now).toISOString() };
    lastLoss = {
      at: after.startedAt,
      reason: loss.text,
      backup: loss.keep[0].backup,
      foundAfter: newest.backup,
    };
  }
  return { ...record, pins, contentCheck: { upTo: newest.startedAt, ...(lastLoss && { lastLoss }) } };
}

export interface LossPin {
  readonly backup: string;
  readonly reason: string;
}

/** The backups that are kept because of a loss, until a user unpins them. */
export const lossPinsOf = ({ pins }: RetentionRecord): LossPin[] =>
  Object.entries(pins).flatMap(([backup, { actor, reason }]) =>
    actor === LOSS_ACTOR ? [{ backup, reason }] : [],
  );

export const contentLossText = (zone: string, { backup, reason }: LossPin): string =>
  `${zone} has lost much of its content: ${reason}. Backup ${backup} from before that is kept until you run "zonewright etcd unpin ${zone} ${backup}"`;
