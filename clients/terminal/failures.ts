/** Turns what was thrown into what a person reads and what the shell gets. */
import { inspect } from 'node:util';
import { ClientError, EXIT, type ExitCode } from '../../connections/errors.ts';
import { InvalidInput, ZonewrightError, type FailureType } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { FailureReport } from './failure-report.ts';
import type { Output } from './output.ts';

/** Exit code of our own failures when they stop a command before it started anything. */
const EXIT_OF: Partial<Record<FailureType, ExitCode>> = {
  InvalidInput: EXIT.usage,
  Conflict: EXIT.refused,
  GateFailed: EXIT.refused,
  Declined: EXIT.refused,
  CloudRefused: EXIT.refused,
};

/** Prints the error and returns the exit code; the stack only with `ZONEWRIGHT_DEBUG=1`. */
export function reportError(error: unknown, output: Output): number {
  const report = describeError(error);
  const lines = [`error: ${printableMessage(report.message)}`];
  if (report.expectation !== undefined) lines.push(`  expected: ${report.expectation}`);
  for (const cause of report.causes) lines.push(`  because: ${cause}`);
  if (process.env['ZONEWRIGHT_DEBUG'] === '1') lines.push(inspect(error, { depth: 8 }));
  output.progress(lines.join('\n'));
  output.result({ format: 'error/1', error: report }, '');
  return report.exitCode;
}

export function describeError(error: unknown): FailureReport {
  const known = error instanceof Error ? error : new Error(String(error));
  const base = {
    type: known.name,
    message: reasonOf(known),
    causes: causesOf(known),
    exitCode: exitCodeOf(known),
  };
  const expectation = known instanceof ClientError ? known.expectation : undefined;
  // An InvalidInput carries its issues in its message, each with path, value and expectation.
  if (known instanceof InvalidInput) return { ...base, causes: [] };
  return expectation === undefined ? base : { ...base, expectation };
}

function exitCodeOf(error: Error): number {
  if (error instanceof ZonewrightError) return EXIT_OF[error.type] ?? EXIT.failed;
  // ClientError, and the errors of the sandbox, say their own.
  if ('exitCode' in error && typeof error.exitCode === 'number') return error.exitCode;
  if (error.name === 'ToolUnavailableError') return EXIT.usage;
  return error.name === 'AbortError' ? 130 : EXIT.failed;
}

/** First lines of the chain of causes, without those that their wrapper repeats. */
function causesOf(error: Error): string[] {
  const causes: string[] = [];
  let said = reasonOf(error);
  for (let { cause } = error; cause instanceof Error; { cause } = cause) {
    const [first = ''] = reasonOf(cause).split('\n');
    if (!said.includes(first)) causes.push(first);
    said += first;
  }
  return causes;
}
