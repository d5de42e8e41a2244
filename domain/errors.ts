import { printable, printableMessage } from './text/printable.ts';
import { truncate } from './text/truncate.ts';
import { redactUrls, redactValue } from './text/url-credentials.ts';

/**
 * Every failure that zonewright itself raises. Callers switch on `type`, never on the message.
 * A message names the action and quotes its object. The cause is chained, not repeated.
 */
export type FailureType = keyof typeof FAILURES;

/** The failure types, and whether a retry can help. Activities map every error to one of these. */
export const FAILURES = {
  /** The user's input is invalid; nothing was started. */
  InvalidInput: { retryable: false },
  /** A polled condition is not met yet. This requests a retry and is not a fault. */
  NotYet: { retryable: true },
  /** A resource has zonewright's tags or name but does not match the plan. It is neither adopted nor deleted. */
  ForeignResource: { retryable: false },
  /** The cloud rejected the request permanently: permissions, quotas or parameters. */
  CloudRefused: { retryable: false },
  /** A transient cloud failure: throttling, a timeout, a 5xx response or a lost connection. */
  CloudUnavailable: { retryable: true },
  /** The request conflicts with another operation or user. */
  Conflict: { retryable: false },
  /** The operation has lost its lease on the zone, and another operation may hold it. */
  Fenced: { retryable: false },
  /** The machine reported that its own script failed. */
  MachineFailed: { retryable: false },
  /** A created resource is permanently unusable. Retrying the step creates a new one. */
  Broken: { retryable: false },
  /** A wait timed out before its condition was met. The message says what was still pending. */
  GaveUp: { retryable: false },
  /** A health check, a metric gate or a backup proof failed. */
  GateFailed: { retryable: false },
  /** A user declined, or the deadline for an answer passed. */
  Declined: { retryable: false },
  /** A user aborted the operation. */
  Aborted: { retryable: false },
  /** Undo could not finish; the message names what is left. */
  Leftover: { retryable: false },
} as const;

export interface ZonewrightErrorOptions {
  readonly cause?: unknown;
  /** Plain data for programs: ids, paths, values. */
  readonly details?: Readonly<Record<string, unknown>>;
}

export class ZonewrightError extends Error {
  readonly type: FailureType;
  readonly details: Readonly<Record<string, unknown>>;

  constructor(type: FailureType, message: string, options: ZonewrightErrorOptions = {}) {
    super(redactUrls(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.name = type;
    this.type = type;
    this.details = options.details ?? {};
  }
}

/** One problem with user input. */
export interface InputIssue {
  /** The location of the invalid value, e.g. `examples/zone.yaml: workers[0].count`. */
  readonly path: string;
  /** The line in the user's file, counted from 1. Absent if the input is not a file. */
  readonly line?: number | undefined;
  readonly value: unknown;
  /**
   * The value as the user typed it, where parsing changed it (`1.30` is read as 1.3). Messages show this instead of
   * `value`.
   */
  readonly source?: string;
  /** What a valid value looks like, e.g. `a whole number from 1 to 100`. */
  readonly expected: string;
}

/** Bad input: refused before anything starts. */
export class InvalidInput extends ZonewrightError {
  /** The file or input that the issues are about. */
  readonly what: string;
  readonly issues: readonly InputIssue[];

  constructor(what: string, issues: readonly InputIssue[], options: ZonewrightErrorOptions = {}) {
    const shown = issues.map(withoutSecrets);
    super('InvalidInput', messageOf(what, shown), { ...options, details: { issues: shown } });
    this.what = redactUrls(what);
    this.issues = shown;
  }
}

/** Thrown by a polling activity to be retried after `nextDelayMs`. Long waits back off further. */
export class NotYet extends ZonewrightError {
  readonly nextDelayMs: number;

  constructor(waitingFor: string, nextDelayMs: number, details: Readonly<Record<string, unknown>> = {}) {
    super('NotYet', waitingFor, { details });
    this.nextDelayMs = nextDelayMs;
  }
}

/** Redacts secrets from an input issue, because issues are printed and Temporal stores them with the failure. */
const withoutSecrets = (issue: InputIssue): InputIssue => ({
  ...issue,
  path: redactUrls(issue.path),
  value: issue.path.startsWith('aws.credentials') && issue.value ? '***' : redactValue(issue.value),
  ...(issue.source === undefined ? {} : { source: String(redactValue(issue.source)) }),
  expected: redactUrls(issue.expected),
});

/** The maximum length of the error message, about one screen. The error's `issues` field has the complete list. */
const LONGEST_MESSAGE = 2_000;

function messageOf(what: string, issues: readonly InputIssue[]): string {
  let message = `Cannot use ${truncate(printable(what), 300)}`;
  for (const [at, issue] of issues.entries()) {
    const line = `\n  ${issue.line === undefined ? '' : `line ${issue.line}: `}${issueText(issue)}`;
    if (message.length + line.length > LONGEST_MESSAGE - 30)
      return `${message}\n  … and ${issues.length - at} more`;
    message += line;
  }
  return message;
}

/** Describes an issue in one line, without its line number. */
export function issueText({ path, value, source, expected }: InputIssue): string {
  const given = `${truncate(printable(path), 200)}: ${truncate(printable(source ?? show(value)), 200)}`;
  return `${given} — expected ${truncate(printableMessage(expected), 800)}`;
}

const show = (value: unknown): string => (value === undefined ? '(missing)' : JSON.stringify(value));
