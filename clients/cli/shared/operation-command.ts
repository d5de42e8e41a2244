/** Shared setup for the commands that start or plan an operation. Every such command is also a Slack command. */
import type { OperationType } from '../../../domain/operations.ts';
import type { OperationCommand } from '../../operations/operation-commands.ts';
import type { CliCommand } from './command.ts';
import { commandAction } from '../../terminal/output.ts';
import { withStartOptions, type StartOptions } from './operation-options.ts';
import type { OperationRequestBuilder } from './perform.ts';

/** The operation type that a command starts, or the types among which its options choose. */
type StartedTypes = OperationType | readonly OperationType[];

const definitions = new WeakMap<CliCommand, Pick<OperationCommand, 'types' | 'isPlanOnly' | 'prepare'>>();

/** Makes a command start the operation that `prepare` builds, and adds the common options such as `--plan`. */
export const setStartOperationAction = <A extends readonly unknown[]>(
  types: StartedTypes,
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
): CliCommand => setAction(types, withStartOptions(command), prepare, false);

/** Makes a command print the plan of the operation that `prepare` builds, without starting it. */
export const setPrintPlanAction = <A extends readonly unknown[]>(
  types: StartedTypes,
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
): CliCommand => setAction(types, command, prepare, true);

function setAction<A extends readonly unknown[]>(
  types: StartedTypes,
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
  isPlanOnly: boolean,
): CliCommand {
  definitions.set(command, {
    types: [types].flat(),
    isPlanOnly,
    prepare: async (sources, args, options) =>
      [await prepare(sources, ...([...args, options] as unknown as A))].flat(),
  });
  return command.action(
    commandAction(async (output, ...args: A) => {
      const { performOperation } = await import('./perform.ts');
      const given = args.at(-1) as StartOptions;
      const options = isPlanOnly ? { plan: true, svg: given.svg } : given;
      return performOperation(output, options, (sources) => prepare(sources, ...args));
    }),
  );
}

/** Lists the commands below `parent` that start or plan operations. */
export const operationCommands = (parent: CliCommand, path: readonly string[] = []): OperationCommand[] =>
  parent.commands.flatMap((command) => {
    const words = [...path, command.name()];
    const definition = definitions.get(command);
    if (definition === undefined) return operationCommands(command, words);
    return {
      ...definition,
      name: words.join(' '),
      description: command.description(),
      arguments: command.registeredArguments,
      options: command.options,
    };
  });
