/** The slash commands that start operations, and their option parsers. They use the same plans as the CLI. */
import { join } from 'node:path';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { parseDurationOrZeroMs } from '../duration.ts';
import type { StartableRequest } from '../requests/request.ts';
import type { RequestDependencies } from '../requests/sources.ts';
import { START_OPTIONS } from '../requests/start-options.ts';
import type { SlackPolicy } from './policy.ts';
import type { ParsedCommand } from './parse-command.ts';

export interface SlackStartCommand {
  /** The command's name, which is a noun and a verb, e.g. `node join`. */
  readonly name: string;
  /** Argument syntax, e.g. `<zone> <machine>`. Arguments in angle brackets are required. */
  readonly takes: string;
  /** Options accepted in addition to the common start options. */
  readonly options?: readonly string[];
  /** The operation type that the command starts. The user's permission for it is checked before planning. */
  readonly type: string;
  /** Computes the plan without changing anything. */
  prepare(sources: RequestDependencies, args: CommandArgs): Promise<StartableRequest>;
}

export interface CommandArgs {
  readonly words: readonly string[];
  readonly options: ParsedCommand['options'];
  readonly policy: SlackPolicy;
}

export const SLACK_COMMANDS: readonly SlackStartCommand[] = [
  {
    name: 'service roll',
    takes: '<zone> <service>',
    options: ['image'],
    type: 'RollingServiceUpdate',
    prepare: async (sources, { words: [zone = '', service = ''], options }) => {
      const { prepareRollingUpdate } = await import('../requests/rolling-service-update.ts');
      const image = options.get('image');
      if (image === undefined) {
        throw new ClientError(EXIT.usage, `Cannot roll "${service}": no image is specified`, {
          expectation: '--image <image>, or --image <container>=<image>,…',
        });
      }
      return prepareRollingUpdate(sources, zone, service, { image: image.split(',') });
    },
  },
  {
    name: 'node join',
    takes: '<zone> [role]',
    options: ['pool'],
    type: 'NodeJoin',
    prepare: async (sources, { words: [zone = '', role = 'worker'], options }) => {
      const { prepareNodeJoin } = await import('../requests/node-join.ts');
      const pool = options.get('pool');
      const which = pool === undefined ? {} : { pool: wholeNumber('pool', pool) };
      return prepareNodeJoin(sources, zone, { role, ...which });
    },
  },
  {
    name: 'node remove',
    takes: '<zone> <machine>',
    options: ['force', 'last'],
    type: 'NodeRemove',
    prepare: async (sources, { words: [zone = '', machine = ''], options }) => {
      const { prepareNodeRemove } = await import('../requests/node-remove.ts');
      const given = { force: flag(options, 'force'), last: flag(options, 'last') };
      return prepareNodeRemove(sources, zone, machine, given);
    },
  },
  {
    name: 'node replace',
    takes: '<zone> <machine>',
    options: ['force'],
    type: 'NodeReplace',
    prepare: async (sources, { words: [zone = '', machine = ''], options }) => {
      const { prepareNodeReplace } = await import('../requests/node-replace.ts');
      return prepareNodeReplace(sources, zone, machine, { force: flag(options, 'force') });
    },
  },
  {
    name: 'zone promote',
    takes: '<zone>',
    type: 'PromoteZone',
    prepare: async (sources, { words: [zone = ''] }) =>
      (await import('../requests/promote-zone.ts')).preparePromoteZone(sources, zone, {}),
  },
  {
    name: 'zone upgrade',
    takes: '<zone>',
    options: ['image', 'soak', 'lose-volumes'],
    type: 'UpgradeZone',
    prepare: async (sources, { words: [zone = ''], options }) => {
      const { prepareUpgradeZone } = await import('../requests/upgrade-zone.ts');
      const [image, soak] = [options.get('image'), options.get('soak')];
      return prepareUpgradeZone(sources, zone, {
        loseVolumes: flag(options, 'lose-volumes'),
        ...(image === undefined ? {} : { image }),
        ...(soak === undefined ? {} : { soak: parseDurationOption('soak', soak) }),
      });
    },
  },
  {
    name: 'etcd backup',
    takes: '<zone>',
    type: 'EtcdBackupRestore',
    prepare: async (sources, { words: [zone = ''] }) =>
      (await import('../requests/etcd-backup-restore.ts')).prepareEtcdBackup(sources, zone),
  },
  {
    name: 'image bake',
    takes: '<recipe>',
    type: 'BakeAmi',
    prepare: async (sources, { words: [recipe = ''], policy }) =>
      (await import('../requests/bake-ami.ts')).prepareBakeAmi(sources, recipeFolder(recipe, policy)),
  },
];

/**
 * Finds the command that the parsed text names, and returns it with its arguments.
 *
 * @throws {ClientError} for an unknown command or option, or the wrong number of arguments
 */
export function findCommand(
  commands: readonly SlackStartCommand[],
  { words, options }: ParsedCommand,
): { readonly command: SlackStartCommand; readonly args: readonly string[] } {
  const name = words.slice(0, 2).join(' ');
  const command = commands.find((one) => one.name === name);
  if (command === undefined) {
    throw new ClientError(EXIT.usage, `There is no command "${name}" in Slack`, {
      expectation: [...commands.map((one) => `"${one.name}"`), 'or "help"'].join(', '),
    });
  }
  const args = words.slice(2);
  const known = [...START_OPTIONS.map((one) => one.name), ...(command.options ?? [])];
  const unknown = [...options.keys()].find((option) => !known.includes(option));
  const usage = commandUsage(command);
  if (unknown !== undefined) {
    throw new ClientError(EXIT.usage, `"${name}" has no option "--${unknown}"`, { expectation: usage });
  }
  const needed = command.takes.match(/<[^>]+>/g)?.length ?? 0;
  const allowed = needed + (command.takes.match(/\[[^\]]+\]/g)?.length ?? 0);
  if (args.length < needed || args.length > allowed) {
    const count = args.length === 1 ? '1 argument' : `${args.length} arguments`;
    throw new ClientError(EXIT.usage, `Cannot run "${name}" with ${count}`, { expectation: usage });
  }
  return { command, args };
}

export const commandUsage = ({ name, takes, options = [] }: SlackStartCommand): string =>
  [
    `/zonewright ${name} ${takes}`,
    ...options.map((option) => `[--${option} …]`),
    ...START_OPTIONS.map((one) => `[--${one.name}${one.value === undefined ? '' : ' …'}]`),
  ].join(' ');

function wholeNumber(option: string, text: string): number {
  if (/^\d{1,4}$/.test(text)) return Number(text);
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, { expectation: 'a whole number' });
}

export function parseDurationOption(option: string, text: string): number {
  const ms = parseDurationOrZeroMs(text);
  if (ms !== undefined) return ms;
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, {
    expectation: 'a duration, e.g. 30s, 10m, 2h',
  });
}

function flag(options: ParsedCommand['options'], name: string): boolean {
  const value = options.get(name);
  if (value === undefined || value === 'true') return value !== undefined;
  throw new ClientError(EXIT.usage, `"--${name}" takes no value, found "${value}"`, {
    expectation: 'arguments first, then options',
  });
}

/** Resolves a recipe name inside the bot's recipes folder. Paths are rejected. */
function recipeFolder(recipe: string, { recipes }: SlackPolicy): string {
  if (recipes === undefined) {
    throw new ClientError(EXIT.refused, 'Cannot bake from Slack: the bot has no recipes folder', {
      expectation: '"recipes" in its policy file',
    });
  }
  if (!/^[\w.-]+$/.test(recipe) || recipe.startsWith('.')) {
    throw new ClientError(EXIT.usage, `Cannot find recipe "${recipe}"`, {
      expectation: "the name of a subfolder of the bot's recipes folder",
    });
  }
  return join(recipes, recipe);
}
