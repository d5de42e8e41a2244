/** The `backups` section of the zone file. */
import { z } from 'zod';
import { DAY, HOUR, MAX_DURATION_MS, MINUTE, sumDurationMs } from '../../durations.ts';
import { MIN_DRILL_INTERVAL_MS } from '../../etcd/drill-settings.ts';
import {
  cronCadence,
  cronProblem,
  EXPECTED_TIME_ZONE,
  MIN_SCHEDULE_INTERVAL_MS,
  type Cadence,
} from '../../schedules.ts';
import { wholeNumber } from './fields.ts';
import { zoneNumber } from './zone-names.ts';
import { isStoredTimeZone } from '../../local-time.ts';

const UNIT_MS: Readonly<Record<string, number>> = { d: DAY, h: HOUR, m: MINUTE, s: 1_000, ms: 1 };

/** Converts `30m`, `6h` or `1d` to milliseconds, and anything else to NaN. */
export function intervalMs(text: string): number {
  const ms = sumDurationMs(text, (unit) => UNIT_MS[unit]);
  return /^\d+[a-z]+$/.test(text) ? Math.min(ms, MAX_DURATION_MS) : NaN;
}

/** Writes an interval in the form that the zone manifest stores: a whole number of the largest unit that fits. */
export function intervalText(ms: number): string {
  const [unit, size] = Object.entries(UNIT_MS).find(([, one]) => ms % one === 0) ?? ['ms', 1];
  return `${ms / size}${unit}`;
}

const INTERVAL = 'an interval of at least 10 minutes, e.g. "30m", "6h" or "1d"';

/** The keys that say when a schedule runs. Refine the object that has them with `checkCadence`. */
export const cadenceFields = {
  every: z
    .string({ error: INTERVAL })
    .refine((text) => intervalMs(text) >= MIN_SCHEDULE_INTERVAL_MS, { error: INTERVAL })
    .optional()
    .meta({ description: 'Interval between runs, e.g. "30m", "1h30m", "1d" or "1w". At least 10 minutes.' }),
  cron: z
    .string({ error: 'a cron expression in quotes, e.g. "30 2 * * *"' })
    .superRefine((text, context) => {
      const message = cronProblem(text);
      if (message !== undefined) context.addIssue({ code: 'custom', message });
    })
    .optional()
    .meta({
      description:
        'Five-field cron expression, e.g. "30 2 * * *" or "@daily", instead of "every". Its runs must be at least 10 minutes apart.',
    }),
  timeZone: z
    .string({ error: EXPECTED_TIME_ZONE })
    .refine(isStoredTimeZone, { error: EXPECTED_TIME_ZONE })
    .optional()
    .meta({ description: 'IANA time zone of "cron", e.g. "Europe/Berlin". Default: "UTC".' }),
};
export type CadenceSpec = z.output<z.ZodObject<typeof cadenceFields>>;

export function checkCadence({ every, cron, timeZone }: CadenceSpec, context: z.RefinementCtx): void {
  if ((every === undefined) === (cron === undefined))
    context.addIssue({ code: 'custom', message: 'exactly one of "every" and "cron"' });
  else if (timeZone !== undefined && cron === undefined)
    context.addIssue({
      code: 'custom',
      path: ['timeZone'],
      message: 'no value, or "cron" instead of "every"',
    });
}

export const cadenceOf = ({ every = '', cron, timeZone }: CadenceSpec): Cadence =>
  cron === undefined ? { everyMs: intervalMs(every) } : cronCadence(cron, timeZone);

const keepCount = (description: string) => wholeNumber(0, 10_000).optional().meta({ description });

const keep = z
  .strictObject({
    last: keepCount('Number of most recent backups to keep. Default: 3.'),
    hourly: keepCount('Number of hours whose latest backup is kept. Default: 24.'),
    daily: keepCount('Number of days (UTC) whose latest backup is kept. Default: 7.'),
    weekly: keepCount('Number of weeks whose latest backup is kept. Default: 4.'),
    monthly: keepCount('Number of months whose latest backup is kept. Default: 0.'),
  })
  .optional()
  .meta({
    description:
      'Retention rules. Periods without a backup do not count. A rule that is not listed keeps the value that "etcd backup --keep-…" gave it, or its default.',
  });

const drill = z
  .strictObject({
    ...cadenceFields,
    every: cadenceFields.every.meta({ description: 'Interval between drills, e.g. "7d". At least 2 hours.' }),
    cron: cadenceFields.cron.meta({
      description:
        'Five-field cron expression, e.g. "0 6 * * mon", instead of "every". Its runs must be at least 2 hours apart.',
    }),
    into: zoneNumber.optional().meta({ description: 'Number of the temporary zone. Default: a free one.' }),
  })
  .superRefine((spec, context) => {
    checkCadence(spec, context);
    if (context.issues.length === 0 && cadenceOf(spec).everyMs < MIN_DRILL_INTERVAL_MS)
      context.addIssue({
        code: 'custom',
        path: [spec.cron === undefined ? 'every' : 'cron'],
        message: `at least ${MIN_DRILL_INTERVAL_MS / HOUR} hours between drills`,
      });
  })
  .optional()
  .meta({
    description:
      'Scheduled recovery drills. Each builds a temporary copy of the zone from the newest proven backup, whose workloads run with their real secrets. Set exactly one of "every" and "cron". Default: no scheduled drills.',
  });
export type DrillSpec = NonNullable<z.output<typeof drill>>;

export const backupsSchema = z
  .strictObject({
    ...cadenceFields,
    keep,
    drill,
  })
  .superRefine(checkCadence)
  .optional()
  .meta({
    description:
      'Scheduled etcd backups. Set exactly one of "every" and "cron". Default: no scheduled backups.',
  });
export type BackupsSpec = NonNullable<z.output<typeof backupsSchema>>;
