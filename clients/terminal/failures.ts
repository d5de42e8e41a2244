/** Converts a thrown error into a message and an exit code. */
import { inspect } from 'node:util';
import { ClientError, EXIT, type ExitCode } from '../../connections/errors.ts';
import { proxyRefusalIn } from '../../connections/proxy-refusal.ts';
import { InvalidInput, ZonewrightError, type FailureType } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { FailureReport } from './failure-report.ts';
import type { Output } from './output.ts';

/** Exit codes for failures that stop a command before it starts an operation. */
const EXIT_CODE_BY_FAILURE: Partial<Record<FailureType, ExitCode>> = {
  InvalidInput: EXIT.usage,
  Conflict: EXIT.refused,
  GateFailed: EXIT.refused,
  Declined: EXIT.refused,
  CloudRefused: EXIT.refused,
};

/** Prints the error and returns the exit code. Prints the stack only with `ZONEWRIGHT_DEBUG=1`. */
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
  const known = proxyRefusalIn(error) ?? (error instanceof Error ? error : new Error(String(error)));
  const base = {
    type: known.name,
    message: reasonOf(known),
    causes: causesOf(known),
    exitCode: exitCodeOf(known),
  };
  const expectation = known instanceof ClientError ? known.expectation : undefined;
  // Omit the causes of an InvalidInput error: its message already lists every validation issue.
  if (known instanceof InvalidInput) return { ...base, causes: [] };
  return expectation === undefined ? base : { ...base, expectation };
}

function exitCodeOf(error: Error): number {
  if (error instanceof ZonewrightError) return EXIT_CODE_BY_FAILURE[error.type] ?? EXIT.failed;
  // ClientError and the sandbox's errors carry their own exit code.
  if ('exitCode' in error && typeof error.exitCode === 'number') return error.exitCode;
  if (error.name === 'ToolUnavailableError') return EXIT.usage;
  return error.name === 'AbortError' ? 130 : EXIT.failed;
}

/** The first line of each cause, omitting those that an outer message already contains. */
function causesOf(error: Error): string[] {
  const causes: string[] = [];
  let shown = reasonOf(error);
  for (let { cause } = error; cause instanceof Error; { cause } = cause) {
    const [first = ''] = reasonOf(cause).split('\n');
    if (!shown.includes(first)) causes.push(first);
    shown += first;
  }
  return causes;
}
