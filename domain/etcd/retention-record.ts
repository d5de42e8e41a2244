/**
 * The retention rules and pinned backups of a zone. They share one document, which is written conditionally, so that a
 * backup cannot be pinned while it is being removed:
 *
 *     zones/<zone>/backups/retention.json
 */
import { z } from 'zod';
import { ZonewrightError } from '../errors.ts';
import { backupsPrefix } from './backup.ts';
import { retentionSchema, withRules, type Retention } from './retention.ts';

const pinSchema = z.object({ actor: z.string(), reason: z.string(), at: z.iso.datetime() });
/** Who pinned a backup, and why. */
export type BackupPin = z.output<typeof pinSchema>;

export const retentionRecordSchema = z.object({
  format: z.literal(1),
  rules: retentionSchema.prefault({}),
  /** The pins that protect backups from removal, keyed by backup name. */
  pins: z.record(z.string(), pinSchema).default({}),
  /** Backups whose removal has begun. */
  removing: z.array(z.string()).default([]),
  /** How far the backups have been checked for a loss of content: see `content-loss.ts`. */
  contentCheck: z
    .object({
      /** The start time of the newest backup that was checked. */
      upTo: z.string(),
      /** `at` is the start time of the first backup after the loss; `foundAfter` names the backup that reports it. */
      lastLoss: z
        .object({ at: z.string(), reason: z.string(), backup: z.string(), foundAfter: z.string() })
        .optional(),
    })
    .optional(),
});
export type RetentionRecord = z.output<typeof retentionRecordSchema>;

export const retentionKey = (zone: string): string => `${backupsPrefix(zone)}retention.json`;

export const withRetentionRules = (record: RetentionRecord, rules: Partial<Retention>): RetentionRecord => ({
  ...record,
  rules: withRules(record.rules, rules),
});

/**
 * Returns the retention record with the backup pinned.
 *
 * @throws {ZonewrightError} `Conflict` if the backup is being removed
 */
export function withBackupPinned(record: RetentionRecord, backup: string, pin: BackupPin): RetentionRecord {
  if (record.removing.includes(backup))
    throw new ZonewrightError('Conflict', `Cannot pin backup "${backup}": it is being removed`);
  return { ...record, pins: { ...record.pins, [backup]: pin } };
}

export function withBackupUnpinned(record: RetentionRecord, backup: string): RetentionRecord {
  if (record.pins[backup] === undefined) return record;
  const { [backup]: _, ...pins } = record.pins;
  return { ...record, pins };
}
