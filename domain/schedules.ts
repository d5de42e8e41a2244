/** Operations that begin by themselves: as commands show them, and as the zone store keeps them. */
import { z } from 'zod';
import { MINUTE } from './durations.ts';
import { QUEUES } from './queues.ts';

/** A schedule as commands show it. */
export interface ScheduleSummary {
  readonly id: string;
  readonly type: string;
  readonly zone: string;
  readonly everyMs: number;
  readonly paused: boolean;
  readonly note: string;
  readonly next: string | null;
  /** Operations that it started last, the latest first. */
  readonly recent: readonly { readonly operation: string; readonly at: string }[];
}

/** What it started and what it could not. */
export interface ScheduleDetails extends ScheduleSummary {
  readonly input: unknown;
  readonly taken: number;
  /** Not started, since the one before was still at work. */
  readonly skipped: number;
  /** Not started, since Temporal was away for longer than is caught up with. */
  readonly missed: number;
  readonly running: readonly string[];
  readonly createdAt: string;
}

/** `schedules/<id>.json` of the zone store: enough to make it again where Temporal has forgotten it. */
export const keptScheduleSchema = z.object({
  format: z.literal(1),
  id: z.string().min(1),
  /** Of the operation that it starts. */
  type: z.string().min(1),
  /** The zone that it is about; the environment where it is about none. */
  zone: z.string().min(1),
  everyMs: z.number().int().positive(),
  input: z.record(z.string(), z.unknown()),
  summary: z.string().default(''),
  paused: z.boolean().default(false),
  note: z.string().default(''),
});
export type KeptSchedule = z.output<typeof keptScheduleSchema>;

/** The fields of Temporal's description of a schedule that the zone store keeps. */
interface DescribedSchedule {
  readonly scheduleId: string;
  readonly memo?: Readonly<Record<string, unknown>> | undefined;
  readonly spec: { readonly intervals?: readonly { readonly every: number }[] | undefined };
  readonly action: {
    readonly workflowType: string;
    readonly args?: readonly unknown[] | undefined;
    readonly staticSummary?: string | undefined;
  };
  readonly state: { readonly paused: boolean; readonly note?: string | undefined };
}

/** The zone store's copy of one of our schedules. */
export function storedSchedule({ scheduleId, memo, spec, action, state }: DescribedSchedule): KeptSchedule {
  const { zone, everyMs } = (memo as { zonewright: Pick<KeptSchedule, 'zone' | 'everyMs'> }).zonewright;
  return {
    format: 1,
    id: scheduleId,
    type: action.workflowType,
    zone,
    everyMs: spec.intervals?.[0]?.every ?? everyMs,
    summary: action.staticSummary ?? '',
    paused: state.paused,
    note: state.note ?? '',
    input: (action.args?.[0] ?? {}) as KeptSchedule['input'],
  };
}

export const SCHEDULES_FOLDER = 'schedules/';
export const scheduleKey = (id: string): string => `${SCHEDULES_FOLDER}${id}.json`;

/**
 * What an operation needs after its last deadline: it undoes what it did, looks twice that nothing is left, the second
 * time after late requests have landed, and writes its record.
 */
const CLEANING_MS = 5 * MINUTE;
/** Of its interval, after which Temporal ends an operation: none may be at work when the next begins. */
const RUN_TIMEOUT = 0.95;

/** Below this an operation cannot end, clean up and say so before the next begins. */
export const SHORTEST_MS = 10 * MINUTE;

/** How long an operation may take by its own deadlines, and after which Temporal ends it without a word. */
export const limitsOf = (everyMs: number) => {
  // A shorter interval must not shorten the operation: Temporal skips the starts that would overlap it.
  const runMs = Math.floor(Math.max(everyMs, SHORTEST_MS) * RUN_TIMEOUT);
  return { runMs, limitMs: runMs - CLEANING_MS };
};

/** As Temporal is asked for it. One operation at a time: what would overlap is skipped. */
export const scheduleOptions = (kept: KeptSchedule) => {
  const { id, type, zone, everyMs, input, summary, paused, note } = kept;
  const memo = { zonewright: { type, zone, everyMs } };
  return {
    scheduleId: id,
    spec: { intervals: [{ every: everyMs }] },
    action: {
      type: 'startWorkflow' as const,
      workflowType: type,
      taskQueue: QUEUES.workflows,
      workflowId: id,
      // Read when it is shown: Temporal keeps a schedule's memo as it was when it was made.
      args: [input],
      workflowRunTimeout: limitsOf(everyMs).runMs,
      staticSummary: summary,
      staticDetails: `started by schedule ${id}`,
      memo,
    },
    policies: {
      overlap: 'SKIP' as const,
      // After an outage what was missed within half an interval is caught up with.
      catchupWindow: Math.floor(everyMs / 2),
      pauseOnFailure: false,
    },
    memo,
    state: { paused, ...(note === '' ? {} : { note }) },
  };
};
