/** What may come next on a command line that is still being typed. */
import type { Argument, Command, Option } from 'commander';
import { valuesOf } from './values.ts';

export interface Offer {
  readonly word: string;
  readonly about: string;
}

/** A command line as far as it is typed. */
interface Typed {
  readonly command: Command;
  /** What its arguments and options have been given, by their names: `zone`, `operation`. */
  readonly given: Readonly<Record<string, string>>;
  /** What the next word belongs to: an option that waits for its value, or the next argument. */
  readonly next: Option | Argument | undefined;
}

/**
 * What may stand in place of the last word.
 *
 * @returns `files` where the shell knows better
 */
export async function offersFor(
  program: Command,
  words: readonly string[],
): Promise<readonly Offer[] | 'files'> {
  // Bash makes words of their own of "=" and what follows it.
  const typed = words.filter((word) => word !== '=');
  const begun = typed.at(-1) ?? '';
  const { command, given, next } = read(program, typed.slice(0, -1));
  const all = begun.startsWith('-') ? optionsOf(command) : await wordsFor(command, next, given);
  return all === 'files' ? all : all.filter(({ word }) => word.startsWith(begun));
}

function read(program: Command, words: readonly string[]): Typed {
  let command = program;
  let waiting: Option | undefined;
  let place = 0;
  const given: Record<string, string> = {};
  for (const word of words) {
    const verb = command.commands.find((one) => one.name() === word);
    if (waiting !== undefined) {
      given[nameOf(waiting)] = word;
      waiting = undefined;
    } else if (word.startsWith('-')) {
      waiting = command.options.find(({ long, required }) => long === word && required);
    } else if (verb !== undefined) {
      command = verb;
    } else {
      const argument = argumentAt(command, place++);
      if (argument !== undefined) given[argument.name()] = word;
    }
  }
  return { command, given, next: waiting ?? argumentAt(command, place) };
}

/** The last one where it takes any number. */
function argumentAt({ registeredArguments: all }: Command, place: number): Argument | undefined {
  const last = all.at(-1);
  return all[place] ?? (last?.variadic === true ? last : undefined);
}

/** Of an option what its value is called: `zone` of `--zone <zone>`. */
const nameOf = (one: Option | Argument): string =>
  'flags' in one ? (/<([\w-]+)/.exec(one.flags)?.[1] ?? '') : one.name();

const optionsOf = ({ options }: Command): Offer[] => [
  ...options.flatMap(({ long, description, hidden }) =>
    long && !hidden ? [{ word: long, about: description }] : [],
  ),
  { word: '--help', about: 'say more' },
];

async function wordsFor(
  command: Command,
  next: Option | Argument | undefined,
  given: Typed['given'],
): Promise<readonly Offer[] | 'files'> {
  if (command.commands.length > 0)
    return command
      .createHelp()
      .visibleCommands(command)
      .map((verb) => ({ word: verb.name(), about: verb.description() }));
  if (next === undefined) return optionsOf(command);
  const words = next.argChoices ?? (await valuesOf(nameOf(next), given));
  return words === 'files' ? words : words.map((word) => ({ word, about: '' }));
}
