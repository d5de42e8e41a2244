/** What workers say: a line of JSON for each thing where others collect it, a sentence on a terminal. Inputs are never part of it. */
import type { ActivityInterceptorsFactory, LogEntry, LogLevel } from '@temporalio/worker';
import { reasonOf } from '../domain/failures/failure.ts';
import { printableJson, printableMessage } from '../domain/text/printable.ts';

export interface LogLine {
  readonly level: LogLevel;
  readonly message: string;
  /** Workflow id, which every command takes. */
  readonly operation?: string;
  /** Id of its run in Temporal. */
  readonly run?: string;
  readonly type?: string;
  readonly step?: string;
  /** As Temporal calls it: `vpc.create`. */
  readonly activity?: string;
  readonly attempt?: number;
  readonly queue?: string;
  readonly error?: string;
}

/** Writes a line to stderr. @param at when it happened */
export function say({ level, message, ...about }: LogLine, at = new Date()): void {
  const time = at.toISOString();
  if (!process.stderr.isTTY) {
    process.stderr.write(`${printableJson({ time, level, message, ...about })}\n`);
    return;
  }
  const { error, run: _, ...where } = about;
  const places = Object.entries(where).map(([name, value]) => `${name} ${value}`);
  const place = places.length === 0 ? '' : ` (${places.join(', ')})`;
  const text = printableMessage(`${message}${place}${error ? `: ${error}` : ''}`);
  process.stderr.write(`${time.slice(11, 19)} ${level} ${text}\n`);
}

/** What the SDK notes with its lines; there is more, such as tokens of tasks. */
interface Noted {
  readonly sdkComponent?: string;
  readonly workflowId?: string;
  readonly workflowRunId?: string;
  readonly runId?: string;
  readonly run_id?: string;
  readonly workflowType?: string;
  readonly activityType?: string;
  readonly attempt?: number;
  readonly taskQueue?: string;
  readonly step?: string;
  readonly error?: unknown;
}

/** Says what the SDK logs of activities, of workflows and of itself. */
export function sayEntry({ level, message, timestampNanos, meta = {} }: LogEntry): void {
  const noted = meta as Noted;
  // Of itself a worker says at each start what it does not host, and every change of its state.
  if (noted.sdkComponent === 'worker' && noted.workflowId === undefined && level !== 'ERROR') return;
  const about = {
    operation: noted.workflowId,
    run: noted.workflowRunId ?? noted.runId ?? noted.run_id,
    type: noted.workflowType,
    step: noted.step,
    activity: noted.activityType,
    attempt: noted.attempt,
    queue: noted.taskQueue,
    error: noted.error === undefined ? undefined : causeOf(noted.error),
  };
  const known = Object.entries(about).filter(([, value]) => value !== undefined);
  say({ level, message, ...Object.fromEntries(known) }, new Date(Number(timestampNanos / 1_000_000n)));
}

/** A fault of ours is found by its stack; what others refuse, by what they say. */
const causeOf = (error: unknown): string =>
  error instanceof TypeError || error instanceof ReferenceError
    ? (error.stack ?? error.message)
    : reasonOf(error);

/** Adds to what is logged of an activity the step that it is of. */
export const withStep: ActivityInterceptorsFactory = () => {
  let step: string | undefined;
  return {
    inbound: {
      execute: (input, next) => {
        const [first] = input.args as readonly (
          { readonly owner?: { readonly step?: string } } | undefined
        )[];
        step = first?.owner?.step;
        return next(input);
      },
    },
    outbound: {
      getLogAttributes: (input, next) => next(step === undefined ? input : { ...input, step }),
    },
  };
};
