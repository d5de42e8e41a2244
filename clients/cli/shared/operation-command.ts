/** Verbs that start an operation: all that differs between them is what they ask for. */
import type { Command } from 'commander';
import { verb } from '../../terminal/output.ts';
import { withStartOptions, type StartOptions } from './operation-options.ts';
import type { Prepare } from './perform.ts';

/** Gives a command the options of every start, and lets it start what `prepare` asks for. */
export const startsOperation = <A extends readonly unknown[]>(
  command: Command,
  prepare: Prepare<A>,
): Command => performs(withStartOptions(command), prepare, (args) => args.at(-1) as StartOptions);

/** A command that says what another would do. */
export const plansOperation = <A extends readonly unknown[]>(
  command: Command,
  prepare: Prepare<A>,
): Command => performs(command, prepare, (args) => ({ plan: true, svg: (args.at(-1) as StartOptions).svg }));

const performs = <A extends readonly unknown[]>(
  command: Command,
  prepare: Prepare<A>,
  optionsOf: (args: A) => StartOptions,
): Command =>
  command.action(
    verb(async (output, ...args: A) => {
      const { perform } = await import('./perform.ts');
      return perform(output, optionsOf(args), (sources) => prepare(sources, ...args));
    }),
  );
