/** Shared setup for the commands that start or plan an operation. */
import type { CliCommand } from './command.ts';
import { commandAction } from '../../terminal/output.ts';
import { withStartOptions, type StartOptions } from './operation-options.ts';
import type { OperationRequestBuilder } from './perform.ts';

/** Makes a command start the operation that `prepare` builds, and adds the common options such as `--plan`. */
export const setStartOperationAction = <A extends readonly unknown[]>(
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
): CliCommand => setAction(withStartOptions(command), prepare, (args) => args.at(-1) as StartOptions);

/** Makes a command print the plan of the operation that `prepare` builds, without starting it. */
export const setPrintPlanAction = <A extends readonly unknown[]>(
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
): CliCommand =>
  setAction(command, prepare, (args) => ({ plan: true, svg: (args.at(-1) as StartOptions).svg }));

const setAction = <A extends readonly unknown[]>(
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
  optionsOf: (args: A) => StartOptions,
): CliCommand =>
  command.action(
    commandAction(async (output, ...args: A) => {
      const { performOperation } = await import('./perform.ts');
      return performOperation(output, optionsOf(args), (sources) => prepare(sources, ...args));
    }),
  );
