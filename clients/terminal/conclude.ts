/** Prints an operation's outcome when the command stops following it. */
import { EXIT, type ExitCode } from '../../connections/errors.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { OperationFailure } from '../../planning/runs/outcome.ts';
import type { Output } from './output.ts';

export interface FollowOptions {
  /** Return as soon as the operation has started, instead of following its progress. */
  readonly detach?: boolean | undefined;
  /** Stop following after this many milliseconds. */
  readonly wait?: number | undefined;
  /** Print one line per change even on a terminal, because other output is interleaved. */
  readonly plain?: boolean | undefined;
}

/** The operation's status when the command stops following it. Scripts check `state`. */
export type FollowOutcome<R> =
  | { readonly operation: string; readonly state: 'done'; readonly result: R }
  | { readonly operation: string; readonly state: 'failed'; readonly error: OperationFailure }
  | { readonly operation: string; readonly state: 'running' };

/** Prints the outcome and returns the exit code. */
export function reportOutcome<R>(
  output: Output,
  outcome: FollowOutcome<R>,
  options: FollowOptions,
  text: (result: R) => string,
): ExitCode {
  switch (outcome.state) {
    case 'done':
      output.result({ format: 'outcome/1', ...outcome }, text(outcome.result));
      return EXIT.done;
    case 'failed':
      output.result({ format: 'outcome/1', ...outcome }, '');
      output.progress(
        `error: ${printableMessage(outcome.error.message)}\n  operation: ${outcome.operation} (${outcome.error.type})`,
      );
      return EXIT_CODE_BY_FAILURE[outcome.error.type] ?? EXIT.failed;
    case 'running': {
      output.result({ format: 'outcome/1', ...outcome }, options.detach === true ? outcome.operation : '');
      output.progress(
        `${outcome.operation} is still running; follow it with: zonewright op show ${outcome.operation} --follow`,
      );
      return options.detach === true ? EXIT.done : EXIT.waiting;
    }
  }
}

/** Failure types with their own exit code. In each case the operation stopped before it changed anything. */
const EXIT_CODE_BY_FAILURE: Readonly<Record<string, ExitCode>> = {
  InvalidInput: EXIT.usage,
  Declined: EXIT.refused,
  Conflict: EXIT.refused,
};
