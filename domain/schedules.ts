/** Temporal schedules that start operations: how commands show them, and their copies in the zone store. */
import { z } from 'zod';
import { InvalidCron, parseCron, shortestCronGapMs } from './cron.ts';
import { formatDuration, MINUTE } from './durations.ts';
import { TASK_QUEUES } from './queues.ts';

/** When a schedule runs: at an interval, or by a cron expression. */
export interface Cadence {
  /** The interval. With `cron`, the shortest gap between two runs. */
  readonly everyMs: number;
  readonly cron?: string | undefined;
  /** The IANA time zone of `cron`. */
  readonly timeZone?: string | undefined;
}

/** @throws {InvalidCron} */
export const cronCadence = (cron: string, timeZone = 'UTC'): Cadence => ({
  everyMs: shortestCronGapMs(parseCron(cron)),
  cron: cron.trim().split(/\s+/).join(' '),
  timeZone,
});

/** Returns what was expected, if a schedule cannot use this cron expression. */
export function cronProblem(cron: string): string | undefined {
  try {
    const { everyMs } = cronCadence(cron);
    if (everyMs >= MIN_SCHEDULE_INTERVAL_MS) return undefined;
    return `a cron expression whose runs are at least ${MIN_SCHEDULE_INTERVAL_MS / MINUTE} minutes apart, not ${everyMs / MINUTE}`;
  } catch (error) {
    if (error instanceof InvalidCron) return error.message;
    throw error;
  }
}

export const EXPECTED_TIME_ZONE = '"UTC" or an IANA time zone, e.g. "Europe/Berlin", with its exact capitals';

/** Copies only the cadence of a schedule. */
export const pickCadence = ({ everyMs, cron, timeZone = 'UTC' }: Cadence): Cadence =>
  cron === undefined ? { everyMs } : { everyMs, cron, timeZone };

/** Formats a cadence: `every 1 h 0 min`, or `at "30 2 * * *" Europe/Berlin`. */
export const cadenceText = ({ everyMs, cron, timeZone = 'UTC' }: Cadence): string =>
  cron === undefined ? `every ${formatDuration(everyMs)}` : `at "${cron}" ${timeZone}`;

/** Formats a schedule: `backup-zone03 (EtcdBackupRestore every 1 h 0 min, paused)`. */
export const scheduleText = (schedule: Pick<ScheduleSummary, 'id' | 'type' | 'paused'> & Cadence): string =>
  `${schedule.id} (${schedule.type} ${cadenceText(schedule)}${schedule.paused ? ', paused' : ''})`;

/** A schedule as commands show it. */
export interface ScheduleSummary extends Cadence {
  readonly id: string;
  readonly type: string;
  readonly zone: string;
  readonly paused: boolean;
  readonly note: string;
  readonly next: string | null;
  /** The operations that the schedule started most recently, latest first. */
  readonly recent: readonly ScheduledRun[];
}

export interface ScheduledRun {
  readonly operation: string;
  readonly at: string;
  /** The operation's state, as in `op list`. Absent if Temporal no longer has the operation. */
  readonly state?: string;
  /** Why the operation failed, timed out or was terminated. */
  readonly error?: string;
}

/** A schedule with its input and its counts of started, skipped and missed runs. */
export interface ScheduleDetails extends ScheduleSummary {
  readonly input: unknown;
  readonly taken: number;
  /** Runs that were skipped because the previous one was still running. */
  readonly skipped: number;
  /** Runs that were missed because Temporal was down for longer than the catch-up window. */
  readonly missed: number;
  readonly running: readonly string[];
  readonly createdAt: string;
}

/** `schedules/<id>.json` in the zone store: enough to recreate the schedule if Temporal loses it. */
export const storedScheduleSchema = z.object({
  format: z.literal(1),
  id: z.string().min(1),
  /** The workflow type of the operation that the schedule starts. */
  type: z.string().min(1),
  /** The zone, or the environment's name if the operation has no zone. */
  zone: z.string().min(1),
  everyMs: z.number().int().positive(),
  /** Release 0.2.0 ignores these two, and would recreate the schedule with the interval `everyMs`. */
  cron: z.string().optional(),
  timeZone: z.string().optional(),
  input: z.record(z.string(), z.unknown()),
  summary: z.string().default(''),
  paused: z.boolean().default(false),
  note: z.string().default(''),
});
export type StoredSchedule = z.output<typeof storedScheduleSchema>;

/** The fields of Temporal's description of a schedule that the zone store keeps. */
export interface DescribedSchedule {
  readonly scheduleId: string;
  readonly memo?: Readonly<Record<string, unknown>> | undefined;
  readonly spec: {
    readonly intervals?: readonly { readonly every: number }[] | undefined;
    readonly calendars?: readonly { readonly comment?: string | undefined }[] | undefined;
    readonly timezone?: string | undefined;
  };
  readonly action: {
    readonly workflowType: string;
    readonly args?: readonly unknown[] | undefined;
    readonly staticSummary?: string | undefined;
  };
  readonly state: { readonly paused: boolean; readonly note?: string | undefined };
}

/** Converts Temporal's description of a schedule to the copy that is kept in the zone store. */
export function storedSchedule({ scheduleId, memo, spec, action, state }: DescribedSchedule): StoredSchedule {
  const { zone, everyMs } = (memo as { zonewright: Pick<StoredSchedule, 'zone' | 'everyMs'> }).zonewright;
  return {
    format: 1,
    id: scheduleId,
    type: action.workflowType,
    zone,
    ...describedCadence(spec, everyMs),
    summary: action.staticSummary ?? '',
    paused: state.paused,
    note: state.note ?? '',
    input: (action.args?.[0] ?? {}) as StoredSchedule['input'],
  };
}

/** Temporal describes a cron schedule as a calendar, so the calendar's comment keeps the expression. */
function describedCadence(spec: DescribedSchedule['spec'], everyMsAtCreation: number): Cadence {
  const cron = spec.calendars?.[0]?.comment;
  if (cron && cronProblem(cron) === undefined) return cronCadence(cron, spec.timezone || 'UTC');
  return { everyMs: spec.intervals?.[0]?.every ?? everyMsAtCreation };
}

function temporalSpec({ everyMs, cron, timeZone = 'UTC' }: Cadence) {
  if (cron === undefined) return { intervals: [{ every: everyMs }] };
  // Lists of numbers leave Temporal's cron dialect nothing to interpret differently.
  const { minute, hour, dayOfMonth, month, dayOfWeek } = parseCron(cron);
  const fields = [minute, hour, dayOfMonth, month, dayOfWeek].map((values) => values.join(','));
  return { cronExpressions: [`${fields.join(' ')} # ${cron}`], timezone: timeZone };
}

export const SCHEDULES_FOLDER = 'schedules/';
export const scheduleKey = (id: string): string => `${SCHEDULES_FOLDER}${id}.json`;

/**
 * The time that an operation needs after its deadline: to undo its steps, check twice for leftovers (the second time
 * after in-flight requests have completed), and write its record.
 */
const CLEANING_MS = 5 * MINUTE;
/** The run timeout as a fraction of the interval, so that a run ends before the next one starts. */
const RUN_TIMEOUT = 0.95;

/** The minimum interval. With less, an operation cannot finish, clean up and report before the next one starts. */
export const MIN_SCHEDULE_INTERVAL_MS = 10 * MINUTE;

/** The operation's own deadline (`limitMs`), and the run timeout after which Temporal terminates it (`runMs`). */
export const scheduleTimeouts = (everyMs: number) => {
  // A shorter interval must not shorten the operation: Temporal skips the starts that would overlap it.
  const runMs = Math.floor(Math.max(everyMs, MIN_SCHEDULE_INTERVAL_MS) * RUN_TIMEOUT);
  return { runMs, limitMs: runMs - CLEANING_MS };
};

/** The options for creating the schedule in Temporal. Overlapping runs are skipped. */
export const scheduleOptions = (kept: StoredSchedule) => {
  const { id, type, zone, everyMs, input, summary, paused, note } = kept;
  const memo = { zonewright: { type, zone, everyMs } };
  return {
    scheduleId: id,
    spec: temporalSpec(kept),
    action: {
      type: 'startWorkflow' as const,
      workflowType: type,
      taskQueue: TASK_QUEUES.workflows,
      workflowId: id,
      // CLI commands read the input from these arguments and not from the memo, which Temporal never updates.
      args: [input],
      workflowRunTimeout: scheduleTimeouts(everyMs).runMs,
      staticSummary: summary,
      staticDetails: `started by schedule ${id}`,
      memo,
    },
    policies: {
      overlap: 'SKIP' as const,
      // After an outage, a run is still started if it is at most half an interval late.
      catchupWindow: Math.floor(everyMs / 2),
      pauseOnFailure: false,
    },
    memo,
    state: { paused, ...(note === '' ? {} : { note }) },
  };
};

export const backupScheduleId = (zone: string): string => `backup-${zone}`;
