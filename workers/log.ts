/** Worker logging: JSON lines for a log collector, or plain text on a terminal. Inputs are never logged. */
import type { ActivityInterceptorsFactory, LogEntry, LogLevel } from '@temporalio/worker';
import { reasonOf } from '../domain/failures/failure.ts';
import { printableJson, printableMessage } from '../domain/text/printable.ts';

export interface LogLine {
  readonly level: LogLevel;
  readonly message: string;
  /** The workflow id, which the `op` commands accept. */
  readonly operation?: string;
  /** Temporal's run id. */
  readonly run?: string;
  readonly type?: string;
  readonly step?: string;
  /** The activity type, e.g. `vpc.create`. */
  readonly activity?: string;
  readonly attempt?: number;
  readonly queue?: string;
  readonly error?: string;
}

let isMuted = false;

/** Drops all later lines below `ERROR`. */
export function muteLog(): void {
  isMuted = true;
}

/** Writes a log line to stderr, with `at` as its timestamp. */
export function writeLog({ level, message, ...about }: LogLine, at = new Date()): void {
  if (isMuted && level !== 'ERROR') return;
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

/** The fields that are taken from the SDK's log metadata. Others, such as task tokens, are dropped. */
interface SdkMetadata {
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

/** Writes an entry from the Temporal SDK's logger. */
export function writeSdkLog({ level, message, timestampNanos, meta = {} }: LogEntry): void {
  const metadata = meta as SdkMetadata;
  // Drop the SDK worker's routine messages, such as state changes and notes about having no workflows or activities.
  if (metadata.sdkComponent === 'worker' && metadata.workflowId === undefined && level !== 'ERROR') return;
  const about = {
    operation: metadata.workflowId,
    run: metadata.workflowRunId ?? metadata.runId ?? metadata.run_id,
    type: metadata.workflowType,
    step: metadata.step,
    activity: metadata.activityType,
    attempt: metadata.attempt,
    queue: metadata.taskQueue,
    error: metadata.error === undefined ? undefined : causeOf(metadata.error),
  };
  const known = Object.entries(about).filter(([, value]) => value !== undefined);
  writeLog({ level, message, ...Object.fromEntries(known) }, new Date(Number(timestampNanos / 1_000_000n)));
}

/** Logs the stack of a programming error, and only the message of any other error. */
const causeOf = (error: unknown): string =>
  error instanceof TypeError || error instanceof ReferenceError
    ? (error.stack ?? error.message)
    : reasonOf(error);

/** Adds the plan step to an activity's log entries. */
export const planStepLoggingInterceptor: ActivityInterceptorsFactory = () => {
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
