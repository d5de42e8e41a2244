/** The commands that the CLI defines, and passes to the Slack bot. */
import type { Argument, Option, OptionValues } from 'commander';
import type { OperationType } from '../../domain/operations.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';

export interface CommandSyntax {
  /** The words that select the command, e.g. `node join`. */
  readonly name: string;
  readonly description: string;
  readonly arguments: readonly Argument[];
  readonly options: readonly Option[];
}

/** A command that only looks. */
export interface ReadCommand extends CommandSyntax {
  /** Whether a user whom the approval policy confines may run it, in the zones of their rules. */
  readonly audience: 'all' | 'unconfined';
  /** Returns what the CLI prints. */
  read(args: readonly unknown[], options: OptionValues): Promise<string>;
}

/** A command that starts or plans operations. */
export interface OperationCommand extends CommandSyntax {
  /** The operation types that the command can start, apart from a bake that it needs first. */
  readonly types: readonly OperationType[];
  /** True for a command such as `zone plan`, which starts nothing. */
  readonly isPlanOnly: boolean;
  /** Plans the operations from the parsed arguments and options, without changing anything. */
  prepare(
    sources: RequestDependencies,
    args: readonly unknown[],
    options: OptionValues,
  ): Promise<readonly OperationRequest[]>;
}
