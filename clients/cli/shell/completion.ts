/** `zonewright completion <shell>`: prints a completion script, and computes the candidates that the script requests. */
import { Argument, type Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { quoteShellWord } from './invocation.ts';
import { modulePath } from '../../../bin/installation.ts';
import { withTemporal } from '../../../connections/session.ts';
import { commandAction } from '../../terminal/output.ts';
import { operationDisplayId } from '../op/show.ts';

const SHELLS = { bash, zsh, fish } as const;

/** Formats a candidate for each shell. Bash cannot show descriptions. */
const LINES: Readonly<Record<keyof typeof SHELLS, (offer: Completion) => string>> = {
  bash: ({ word }) => word,
  zsh: ({ word, about }) =>
    [word, about]
      .filter(Boolean)
      .map((text) => text.replaceAll(':', '\\:'))
      .join(':'),
  fish: ({ word, about }) => `${word}\t${about}`,
};

/** Longest time that completion may block the prompt. */
const TIMEOUT_MS = 2_000;

export function addCompletionCommand(program: CliCommand): void {
  program
    .command('completion')
    .addArgument(new Argument('<shell>', 'shell to complete for').choices(Object.keys(SHELLS)))
    .argument('[words...]', 'used by the completion script: print the completions of the last word')
    .description('print a shell completion script')
    .example('completion bash', 'Print the script; load it with: source <(zonewright completion bash)')
    .action(
      commandAction(async (output, shell: keyof typeof SHELLS, words: readonly string[]) => {
        if (words.length === 0) {
          const script = SHELLS[shell]();
          output.result({ format: 'completion/1', shell, script }, script);
          return;
        }
        // Exiting also cancels requests that are still in flight.
        setTimeout(() => process.exit(), TIMEOUT_MS).unref();
        const offers = await listCompletions(program, words);
        const text = offers === 'files' ? ':files' : offers.map(LINES[shell]).join('\n');
        output.result({ format: 'text/1', text }, text);
      }),
    );
}

/** Returns the command that the completion script runs. It does not depend on the shell's PATH. */
function completionCommandLine(shell: keyof typeof SHELLS): string {
  const cache = process.env['NODE_COMPILE_CACHE'];
  const program = [process.execPath, modulePath('clients/cli/main.ts'), 'completion', shell];
  return ['env', ...(cache === undefined ? [] : [`NODE_COMPILE_CACHE=${cache}`]), ...program]
    .map(quoteShellWord)
    .join(' ');
}

function bash(): string {
  return `_zonewright() {
  local IFS=$'\\n' begun=\${COMP_WORDS[COMP_CWORD]}
  COMPREPLY=($(${completionCommandLine('bash')} -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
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
  offers=("\${(@f)$(${completionCommandLine('zsh')} -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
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
  set -l offers (${completionCommandLine('fish')} -- (commandline -opc)[2..] "$begun" 2>/dev/null)
  if test "$offers" = :files
    __fish_complete_path "$begun"
  else
    string join \\n -- $offers
  end
end
complete -c zonewright -f -a '(__zonewright_offers)'`;
}

export interface Completion {
  readonly word: string;
  readonly about: string;
}

/** A partly typed command line. */
interface PartialCommandLine {
  readonly command: CliCommand;
  /** Values typed so far, by placeholder name, e.g. `zone` or `operation`. */
  readonly given: Readonly<Record<string, string>>;
  /** The option or argument that the next word is a value for. */
  readonly next: Option | Argument | undefined;
}

/**
 * Returns the completions of the last word.
 *
 * @returns `files` if the shell should complete file names
 */
export async function listCompletions(
  program: CliCommand,
  words: readonly string[],
): Promise<readonly Completion[] | 'files'> {
  // Bash splits "--flag=value" into three words.
  const typed = words.filter((word) => word !== '=');
  const prefix = typed.at(-1) ?? '';
  const { command, given, next } = parsePartialLine(program, typed.slice(0, -1));
  const all = prefix.startsWith('-') ? optionsOf(command) : await wordsFor(command, next, given);
  return all === 'files' ? all : all.filter(({ word }) => word.startsWith(prefix));
}

function parsePartialLine(program: CliCommand, words: readonly string[]): PartialCommandLine {
  let command = program;
  let waiting: Option | undefined;
  let position = 0;
  const given: Record<string, string> = {};
  for (const word of words) {
    const subcommand = command.commands.find((one) => one.name() === word);
    if (waiting !== undefined) {
      given[placeholderName(waiting)] = word;
      waiting = undefined;
    } else if (word.startsWith('-')) {
      waiting = command.options.find(({ long, required }) => long === word && required);
    } else if (subcommand !== undefined) {
      command = subcommand;
    } else {
      const argument = argumentAt(command, position++);
      if (argument !== undefined) given[argument.name()] = word;
    }
  }
  return { command, given, next: waiting ?? argumentAt(command, position) };
}

/** The argument at a position. A variadic last argument covers all later positions. */
function argumentAt({ registeredArguments: all }: CliCommand, position: number): Argument | undefined {
  const last = all.at(-1);
  return all[position] ?? (last?.variadic === true ? last : undefined);
}

/** An argument's name, or an option's placeholder: `zone` for `--zone <zone>`. */
const placeholderName = (one: Option | Argument): string =>
  'flags' in one ? (/<([\w-]+)/.exec(one.flags)?.[1] ?? '') : one.name();

const optionsOf = ({ options }: CliCommand): Completion[] => [
  ...options.flatMap(({ long, description, hidden }) =>
    long && !hidden ? [{ word: long, about: description }] : [],
  ),
  { word: '--help', about: 'show help' },
];

async function wordsFor(
  command: CliCommand,
  next: Option | Argument | undefined,
  given: PartialCommandLine['given'],
): Promise<readonly Completion[] | 'files'> {
  if (command.commands.length > 0)
    return command
      .createHelp()
      .visibleCommands(command)
      .map((subcommand) => ({ word: subcommand.name(), about: subcommand.description() }));
  if (next === undefined) return optionsOf(command);
  const words = next.argChoices ?? (await completePlaceholder(placeholderName(next), given));
  return words === 'files' ? words : words.map((word) => ({ word, about: '' }));
}

type TypedValues = Readonly<Record<string, string>>;

/** Completion sources by placeholder name. Each imports only what it needs, to keep the prompt fast. */
const VALUES: Readonly<Record<string, (given: TypedValues) => Promise<readonly string[]> | 'files'>> = {
  file: () => 'files',
  'recipe-folder': () => 'files',
  context: async () => (await import('../../../connections/contexts.ts')).contextNames(),
  role: async () => (await import('../../../domain/pki/facts.ts')).JOINING_ROLES,
  type: async () => Object.keys((await import('../../../domain/operations.ts')).operations),
  zone: async () => {
    const { withAws } = await import('../../../connections/aws.ts');
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { listZoneManifests } = await import('../../../planning/zones/zone-manifests.ts');
    const { listAttachedClusters } = await import('../../../planning/etcd/attached-clusters.ts');
    const context = loadContext();
    // A warning would garble the shell's completion.
    const [manifests, clusters] = await withAws(context, (aws) =>
      Promise.all([
        listZoneManifests(aws, context.store.bucket, () => undefined),
        listAttachedClusters(aws, context.store.bucket, () => undefined),
      ]),
    );
    return manifests
      .filter(({ state }) => state !== 'destroyed')
      .map(({ zone }) => zone)
      .concat(clusters.map(({ name }) => name));
  },
  node: async ({ zone = '' }) => {
    const { findZone } = await import('../../../planning/zones/find-zone.ts');
    const { machineNames } = await import('../../../domain/zone/state/zone-manifest.ts');
    return machineNames(await findZone(zone));
  },
  service: async ({ zone }) => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { readZoneState } = await import('../../../planning/zones/zone-state.ts');
    return Object.keys((await readZoneState(loadContext(), zone)).recorded);
  },
  secret: async () => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    return (await import('../../../planning/secrets/store.ts')).listSecretNames(loadContext());
  },
  backup: async ({ zone = '' }) => {
    const { loadContext } = await import('../../../connections/contexts.ts');
    const { listZoneBackups } = await import('../../../planning/etcd/backups.ts');
    return (await listZoneBackups(loadContext(), zone)).map(({ backup }) => backup);
  },
  operation: async () => (await openOperations()).map(operationDisplayId),
  choice: async ({ operation }) =>
    (await openOperations()).find(({ id }) => id === operation)?.said?.question?.choices ?? [],
  /** Like `operation`, but includes finished operations. */
  run: async () => (await operations({ all: true })).map(operationDisplayId),
  schedule: async () => {
    const { listSchedules } = await import('../../../planning/runs/read-schedules.ts');
    return (await withTemporal(({ client }) => listSchedules(client))).map(({ id }) => id);
  },
};

async function operations(filter: { readonly all?: boolean }) {
  const { listOperations } = await import('../../../planning/runs/operations.ts');
  return withTemporal(({ client }) => listOperations(client, { ...filter, limit: 100 }));
}
const openOperations = () => operations({});

/**
 * Returns the possible values of a command-line placeholder, or `files` if the shell should complete file names.
 *
 * @param name placeholder name, e.g. `zone` or `operation`
 * @param given values typed earlier on the line, by placeholder name
 */
export async function completePlaceholder(
  name: string,
  given: TypedValues,
): Promise<readonly string[] | 'files'> {
  try {
    return (await VALUES[name]?.(given)) ?? [];
  } catch {
    // Completion stays silent. The user sees the error when the command runs.
    return [];
  }
}
