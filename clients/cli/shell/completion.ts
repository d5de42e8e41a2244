/** `zonewright completion <shell>`: a script by which the shell asks this command what may come next. */
import { Argument, type Command, type Option } from 'commander';
import { modulePath } from '../../../bin/installation.ts';
import { withTemporal } from '../../../connections/session.ts';
import { verb } from '../../terminal/output.ts';
import { nameOf } from '../op/show.ts';

const SHELLS = { bash, zsh, fish } as const;

/** How each shell wants what it is offered: bash shows words alone. */
const LINES: Readonly<Record<keyof typeof SHELLS, (offer: Offer) => string>> = {
  bash: ({ word }) => word,
  zsh: ({ word, about }) =>
    [word, about]
      .filter(Boolean)
      .map((text) => text.replaceAll(':', '\\:'))
      .join(':'),
  fish: ({ word, about }) => `${word}\t${about}`,
};

/** The prompt waits no longer, whatever does not answer. */
const PATIENCE_MS = 2_000;

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .addArgument(new Argument('<shell>').choices(Object.keys(SHELLS)))
    .argument('[words...]', 'instead of the script say what may stand in place of the last of these')
    .description('print a completion script, e.g. source <(zonewright completion bash)')
    .action(
      verb(async (output, shell: keyof typeof SHELLS, words: readonly string[]) => {
        if (words.length === 0) {
          const script = SHELLS[shell]();
          output.result({ format: 'completion/1', shell, script }, script);
          return;
        }
        // Ends calls that are under way as well.
        setTimeout(() => process.exit(), PATIENCE_MS).unref();
        const offers = await offersFor(program, words);
        const text = offers === 'files' ? ':files' : offers.map(LINES[shell]).join('\n');
        output.result({ format: 'text/1', text }, text);
      }),
    );
}

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** Calls this installation directly: the launcher may download Node first, which is too slow for a prompt. */
function askAs(shell: keyof typeof SHELLS): string {
  const cache = process.env['NODE_COMPILE_CACHE'];
  const program = [process.execPath, modulePath('clients/cli/main.ts'), 'completion', shell];
  return ['env', ...(cache === undefined ? [] : [`NODE_COMPILE_CACHE=${cache}`]), ...program]
    .map(quoted)
    .join(' ');
}

function bash(): string {
  return `_zonewright() {
  local IFS=$'\\n' begun=\${COMP_WORDS[COMP_CWORD]}
  COMPREPLY=($(${askAs('bash')} -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
  if [[ \${COMPREPLY[0]} == :files ]]; then
    compopt -o filenames 2>/dev/null
    COMPREPLY=($(compgen -f -- "$begun"))
  fi
}
complete -F _zonewright zonewright`;
}

function zsh(): string {
  return `#compdef zonewright
_zonewright() {
  local -a offers
  offers=("\${(@f)$(${askAs('zsh')} -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  case $offers[1] in
    :files) _files ;;
    ?*) _describe zonewright offers ;;
  esac
}
compdef _zonewright zonewright`;
}

function fish(): string {
  return `function __zonewright_offers
  set -l begun (commandline -ct)
  set -l offers (${askAs('fish')} -- (commandline -opc)[2..] "$begun" 2>/dev/null)
  if test "$offers" = :files
    __fish_complete_path "$begun"
  else
    string join \\n -- $offers
  end
end
complete -c zonewright -f -a '(__zonewright_offers)'`;
}

// What may come next on a command line that is still being typed.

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
      given[nameOfInOffers(waiting)] = word;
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
const nameOfInOffers = (one: Option | Argument): string =>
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
  const words = next.argChoices ?? (await valuesOf(nameOfInOffers(next), given));
  return words === 'files' ? words : words.map((word) => ({ word, about: '' }));
}

// Values that a person may mean, by what an argument or an option calls them. Each loads no more than it needs.

type Given = Readonly<Record<string, string>>;

const VALUES: Readonly<Record<string, (given: Given) => Promise<readonly string[]> | 'files'>> = {
  file: () => 'files',
  'recipe-folder': () => 'files',
  context: async () => (await import('../../../connections/contexts.ts')).contextNames(),
  role: async () => (await import('../../../domain/zone/operations/join.ts')).JOINING_ROLES,
  type: async () => Object.keys((await import('../../../domain/operations.ts')).operations),
  zone: async () => {
    const { withAws } = await import('../../../connections/aws.ts');
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { listManifests } = await import('../../zones/manifests.ts');
    const context = loadContext();
    // A warning would garble the shell's completion.
    const manifests = await withAws(context, (aws) =>
      listManifests(aws, context.store.bucket, () => undefined),
    );
    return manifests.filter(({ state }) => state !== 'destroyed').map(({ zone }) => zone);
  },
  node: async ({ zone = '' }) => {
    const { findZone } = await import('../../zones/find-zone.ts');
    const { machineNames } = await import('../../../domain/zone/state/manifest.ts');
    return machineNames(await findZone(zone));
  },
  service: async ({ zone }) => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { readZoneState } = await import('../../services/zone-state.ts');
    return Object.keys((await readZoneState(loadContext(), zone)).recorded);
  },
  secret: async () => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    return (await import('../../secrets/store.ts')).secretNames(loadContext());
  },
  backup: async ({ zone = '' }) => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { backupsOf } = await import('../../etcd/backups.ts');
    return (await backupsOf(loadContext(), zone)).map(({ backup }) => backup);
  },
  operation: async () => (await openOperations()).map(nameOf),
  choice: async ({ operation }) =>
    (await openOperations()).find(({ id }) => id === operation)?.said?.question?.choices ?? [],
  /** Of operations, also of those that have ended. */
  run: async () => (await operations({ all: true })).map(nameOf),
  schedule: async () => {
    const { listSchedules } = await import('../../operations/read-schedules.ts');
    return (await withTemporal(({ client }) => listSchedules(client))).map(({ id }) => id);
  },
};

async function operations(filter: { readonly all?: boolean }) {
  const { listOperations } = await import('../../operations/operations.ts');
  return withTemporal(({ client }) => listOperations(client, { ...filter, limit: 100 }));
}
const openOperations = () => operations({});

/**
 * @param name as an argument is called: `zone`, `operation`
 * @param given what stands before it, by such names
 */
export async function valuesOf(name: string, given: Given): Promise<readonly string[] | 'files'> {
  try {
    return (await VALUES[name]?.(given)) ?? [];
  } catch {
    // Nobody has asked for anything yet: whoever runs the command is told what is wrong.
    return [];
  }
}
