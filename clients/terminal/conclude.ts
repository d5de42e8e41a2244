/** What a command says of an operation once it no longer follows it. */
import { EXIT, type ExitCode } from '../../connections/errors.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { OperationFailure } from '../operations/outcome.ts';
import type { Output } from './output.ts';

export interface FollowOptions {
  /** Return at once. */
  readonly detach?: boolean | undefined;
  /** Return after this long, milliseconds. */
  readonly wait?: number | undefined;
  /** A line per change also on a terminal, where other lines come in between. */
  readonly plain?: boolean | undefined;
  /** Which run of the operation; the last without it. */
  readonly runId?: string | undefined;
}

/** How an operation stands when following it ends; `state` is what scripts look at. */
export type Outcome<R> =
  | { readonly operation: string; readonly state: 'done'; readonly result: R }
  | { readonly operation: string; readonly state: 'failed'; readonly error: OperationFailure }
  | { readonly operation: string; readonly state: 'running' };

/** Prints how the operation stands and returns the exit code. */
export function conclude<R>(
  output: Output,
  outcome: Outcome<R>,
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
      return FAILED[outcome.error.type] ?? EXIT.failed;
    case 'running': {
      output.result({ format: 'outcome/1', ...outcome }, options.detach === true ? outcome.operation : '');
      output.progress(
        `${outcome.operation} goes on; look again with: zonewright op show ${outcome.operation} --follow`,
      );
      return options.detach === true ? EXIT.done : EXIT.waiting;
    }
  }
}

/** An operation that refused its input or its plan made nothing. */
const FAILED: Readonly<Record<string, ExitCode>> = {
  InvalidInput: EXIT.usage,
  Declined: EXIT.refused,
  Conflict: EXIT.refused,
};
