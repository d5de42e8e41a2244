/** A command that starts or plans operations. The CLI defines each one, and passes the definitions to the Slack bot. */
import type { Argument, Option, OptionValues } from 'commander';
import type { OperationType } from '../../domain/operations.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';

export interface OperationCommand {
  /** The words that select the command, e.g. `node join`. */
  readonly name: string;
  readonly description: string;
  /** The operation types that the command can start, apart from a bake that it needs first. */
  readonly types: readonly OperationType[];
  readonly arguments: readonly Argument[];
  readonly options: readonly Option[];
  /** True for a command such as `zone plan`, which starts nothing. */
  readonly isPlanOnly: boolean;
  /** Plans the operations from the parsed arguments and options, without changing anything. */
  prepare(
    sources: RequestDependencies,
    args: readonly unknown[],
    options: OptionValues,
  ): Promise<readonly OperationRequest[]>;
}
