/** What can be started from Slack: one row for each command, with the same plans as on the command line. */
import { join } from 'node:path';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { durationOrZeroMs } from '../duration.ts';
import type { Startable } from '../requests/request.ts';
import type { Sources } from '../requests/sources.ts';
import { START_OPTIONS } from '../requests/start-options.ts';
import type { SlackPolicy } from './policy.ts';
import type { Words } from './words.ts';

export interface StartCommand {
  /** Noun and verb. */
  readonly name: string;
  /** What follows them, e.g. `<zone> <machine>`; as many words as it has in angle brackets are needed. */
  readonly takes: string;
  /** Options that it knows beside those of every start. */
  readonly options?: readonly string[];
  /** Checked against the policy before anything is prepared. */
  readonly type: string;
  /** Makes the plan; changes nothing. */
  prepare(sources: Sources, args: CommandArgs): Promise<Startable>;
}

export interface CommandArgs {
  readonly words: readonly string[];
  readonly options: Words['options'];
  readonly policy: SlackPolicy;
}

export const COMMANDS: readonly StartCommand[] = [
  {
    name: 'service roll',
    takes: '<zone> <service>',
    options: ['image'],
    type: 'RollingServiceUpdate',
    prepare: async (sources, { words: [zone = '', service = ''], options }) => {
      const { prepareRollingUpdate } = await import('../requests/rolling-service-update.ts');
      const image = options.get('image');
      if (image === undefined) {
        throw new ClientError(EXIT.usage, `Cannot roll "${service}": nothing says to what`, {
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
        ...(soak === undefined ? {} : { soak: duration('soak', soak) }),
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
 * The command that these words name, and its arguments.
 *
 * @throws {ClientError} saying what there is, or what the command takes
 */
export function findCommand(
  commands: readonly StartCommand[],
  { words, options }: Words,
): { readonly command: StartCommand; readonly args: readonly string[] } {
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
  const usage = usageOf(command);
  if (unknown !== undefined) {
    throw new ClientError(EXIT.usage, `"${name}" knows no option "--${unknown}"`, { expectation: usage });
  }
  const needed = command.takes.match(/<[^>]+>/g)?.length ?? 0;
  const most = needed + (command.takes.match(/\[[^\]]+\]/g)?.length ?? 0);
  if (args.length < needed || args.length > most) {
    const count = args.length === 1 ? '1 word follows' : `${args.length} words follow`;
    throw new ClientError(EXIT.usage, `${count} "${name}"`, { expectation: usage });
  }
  return { command, args };
}

export const usageOf = ({ name, takes, options = [] }: StartCommand): string =>
  [
    `/zonewright ${name} ${takes}`,
    ...options.map((option) => `[--${option} …]`),
    ...START_OPTIONS.map((one) => `[--${one.name}${one.value === undefined ? '' : ' …'}]`),
  ].join(' ');

// What stands behind the options of commands in Slack, as text: read, or refused with what was expected.

function wholeNumber(option: string, text: string): number {
  if (/^\d{1,4}$/.test(text)) return Number(text);
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, { expectation: 'a whole number' });
}

export function duration(option: string, text: string): number {
  const ms = durationOrZeroMs(text);
  if (ms !== undefined) return ms;
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, {
    expectation: 'a duration, e.g. 30s, 10m, 2h',
  });
}

function flag(options: Words['options'], name: string): boolean {
  const value = options.get(name);
  if (value === undefined || value === 'true') return value !== undefined;
  throw new ClientError(EXIT.usage, `"--${name}" takes no value, found "${value}"`, {
    expectation: 'words first, then options',
  });
}

/** Recipes are those of the bot's own folder: a path from elsewhere is none. */
function recipeFolder(recipe: string, { recipes }: SlackPolicy): string {
  if (recipes === undefined) {
    throw new ClientError(EXIT.refused, 'Cannot bake from Slack: the bot has no folder of recipes', {
      expectation: '"recipes" in its policy file',
    });
  }
  if (!/^[\w.-]+$/.test(recipe) || recipe.startsWith('.')) {
    throw new ClientError(EXIT.usage, `Cannot find recipe "${recipe}"`, {
      expectation: 'the name of a folder of the bot’s recipes',
    });
  }
  return join(recipes, recipe);
}
