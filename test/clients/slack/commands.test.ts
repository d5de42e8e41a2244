/** The bot's commands are the CLI's. Tests their parsing, their paths, the permissions for them and their plans. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { buildProgram } from '../../../clients/cli/program.ts';
import { flattenCommands } from '../../../clients/cli/run.ts';
import type { CliCommand } from '../../../clients/cli/shared/command.ts';
import { operationCommands } from '../../../clients/cli/shared/operation-command.ts';
import {
  hasDestructiveOption,
  parseCommand,
  slackCommands,
  slackOptions,
  withResolvedPaths,
} from '../../../clients/slack/commands.ts';
import type { BotFolders } from '../../../clients/slack/files.ts';
import { splitSlashCommand } from '../../../clients/slack/parse-command.ts';
import {
  hasPermission,
  policySchema,
  readSlackPolicy,
  type Permission,
} from '../../../clients/slack/policy.ts';
import { commandHelpMessage, helpMessage, planMessage } from '../../../clients/slack/replies.ts';
import { unescapeSlackText } from '../../../clients/slack/text.ts';
import { operations } from '../../../domain/operations.ts';
import { responseRefusal } from './limits.ts';

const program = buildProgram();
const commands = operationCommands(program);
const parse = (text: string) => parseCommand(commands, splitSlashCommand(text));

const root = mkdtempSync(join(tmpdir(), 'zonewright-slack-files-'));
after(() => rmSync(root, { recursive: true }));
const files = join(root, 'files');
for (const path of [
  'files/zone.yaml',
  'files/prod/services.yml',
  'files/base/recipe.yaml',
  'files/.hidden/zone.yaml',
  'files/token',
  'files-private/zone.yaml',
  'files-private/recipe.yaml',
]) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), '{}');
}
symlinkSync('../files-private', join(files, 'out'));
symlinkSync('../files-private/zone.yaml', join(files, 'out.yaml'));
symlinkSync('.hidden/zone.yaml', join(files, 'linked.yaml'));
const resolved = (text: string, folders: BotFolders = { files }) => withResolvedPaths(parse(text), folders);

/** The text of all sections, as Slack shows it. */
const shownText = ({ blocks }: { readonly blocks: readonly object[] }): string =>
  blocks
    .map((block) => unescapeSlackText((block as { text?: { text: string } }).text?.text ?? ''))
    .join('\n');

test('every operation type that a person may start has a Slack command', () => {
  const offered = slackCommands(commands).flatMap(({ types, isPlanOnly }) => (isPlanOnly ? [] : types));
  const wanted = Object.entries(operations)
    .filter(([, { startedBy }]) => (startedBy as readonly string[]).includes('person'))
    .map(([type]) => type)
    // It runs the user's programs, so only the user's own command can start it.
    .filter((type) => type !== 'NodeRoll');
  assert.deepEqual([...new Set(offered)].toSorted(), wanted.toSorted());
});

test('every operation command of the CLI is in Slack with its options, except the scripts for hosts', () => {
  const inCli = (flattenCommands(program) as CliCommand[]).filter(({ options }) =>
    options.some(({ long }) => long === '--if-free'),
  );
  assert.ok(inCli.length > 25);
  for (const command of inCli) {
    for (const { args } of command.examples()) {
      if (['join-script', 'genesis-script'].includes(command.name())) {
        assert.throws(
          () => parse(args),
          new RegExp(`Cannot run "\\w+ ${command.name()}" from Slack: .* secret join token`),
        );
        continue;
      }
      const inSlack = slackOptions(
        parse(args.replace(/ --(detach|log|whole-cluster)\b| --(values|set) \S+/g, '')).command,
      );
      const missing = command.options.filter((option) => !inSlack.includes(option)).map((one) => one.name());
      // These need a terminal, edit the user's file, or belong to a chart, which the bot cannot read.
      const ofCharts = /^(release|values|set(-string|-file)?|version|plain-http|(reuse|reset)-values)$/;
      assert.deepEqual(
        missing.filter(
          (name) =>
            !/^(svg|log|ssh-from)$/.test(name) &&
            !(/^service apply/.test(args) && ofCharts.test(name)) &&
            !(/^etcd restore/.test(args) && /^(whole-cluster|without|undo|key-file|store.*)$/.test(name)),
        ),
        ['yes', 'wait', 'detach', 'json'],
        args,
      );
    }
  }
});

test('only a command on the node restores a whole cluster', () => {
  assert.throws(() => parse('etcd restore prod latest --whole-cluster'), /--whole-cluster/);
});

test("options are converted by the CLI's parsers", () => {
  const { args, options } = parse(
    'service roll zone03 web --image a=x:1 b=y:2 --soak 2m --batch 25% —reason “it’s old”',
  );
  assert.deepEqual(args, ['zone03', 'web']);
  assert.deepEqual(options, { image: ['a=x:1', 'b=y:2'], soak: '2m', batch: '25%', reason: "it's old" });
  assert.deepEqual(parse('node label zone03 worker-1 a=b c-').args, ['zone03', 'worker-1', ['a=b', 'c-']]);
  assert.deepEqual(parse('etcd prove zone03').args, ['zone03', 'latest']);
});

test('quotes and backslashes are read as in a shell', () => {
  assert.deepEqual(splitSlashCommand(`a "b \\"c\\"" 'd e' --n=1`), ['a', 'b "c"', 'd e', '--n=1']);
  assert.deepEqual(splitSlashCommand('"C:\\new ^\\d \\\\"'), ['C:\\new ^\\d \\']);
  assert.equal(parse('etcd backup zone03 --reason="disk a=b, full"').options['reason'], 'disk a=b, full');
});

test('invalid commands are refused with the reason', () => {
  for (const [text, message] of [
    ['zone ssh zone03', /There is no command "zone ssh" in Slack/],
    ['image bake', /missing required argument 'recipe-folder'/],
    ['image bake a b', /too many arguments/],
    ['image bake a --sauce x', /"image bake" has no option "--sauce"$/],
    ['image bake a --log', /has no option "--log" in Slack/],
    ['node join zone03 director', /too many arguments/],
    ['node join zone03 --count two', /'two' is invalid. Expected a whole number/],
    ['node remove zone03 worker-1 --force=false', /"--force" takes no value, found "false"/],
    ['node remove zone03 worker-1 --reason --force', /"--reason" needs a value/],
    ['etcd backup zone03 --reason="never closed', /its quote is never closed/],
    ['etcd backup "never closed', /its quote is never closed/],
  ] as const)
    assert.throws(() => parse(text), message, text);
});

test("paths are resolved in the bot's folders", () => {
  assert.deepEqual(resolved('zone create ./zone.yaml').args, [join(files, 'zone.yaml')]);
  assert.deepEqual(resolved('zone create linked.yaml').args, [join(files, 'linked.yaml')]);
  assert.equal(
    resolved('service roll z web --file prod/services.yml').options['file'],
    join(files, 'prod/services.yml'),
  );
  assert.deepEqual(resolved('image bake base').args, [join(files, 'base')]);
  assert.deepEqual(resolved('image bake base', { recipes: files }).args, [join(files, 'base')]);
  assert.deepEqual(resolved('image bake out', { recipes: files }).args, [join(files, 'out')]);
  assert.throws(() => resolved('image bake ../files-private', { recipes: files }), /Cannot find recipe/);
  assert.deepEqual(resolved('image bake builtin:zone', {}).args, ['builtin:zone']);
  assert.equal(resolved('migrate z --image ami-0123', {}).options['image'], 'ami-0123');
  assert.throws(() => resolved('zone create zone.yaml', { recipes: files }), /the bot has no files folder/);
  assert.throws(() => resolved('image bake base', {}), /the bot has no recipes folder/);
});

test("no path leads out of the bot's folders", () => {
  const outside = join(root, 'files-private');
  const badFiles = [
    `${outside}/zone.yaml`,
    '../files-private/zone.yaml',
    'prod/../../files-private/zone.yaml',
    'out/zone.yaml',
    'out.yaml',
    '.hidden/zone.yaml',
    'token',
    'prod',
    'missing.yaml',
    '""',
  ];
  for (const command of [
    'zone create',
    'zone plan',
    'zone update',
    'zone upgrade z --file',
    'service apply',
    'service plan',
    'service roll z web --file',
  ])
    for (const path of badFiles)
      assert.throws(() => resolved(`${command} ${path}`), /Cannot find file/, `${command} ${path}`);
  for (const command of ['image bake', 'migrate z --image'])
    for (const path of [outside, '../files-private', 'out', '..', 'prod', '""'])
      assert.throws(() => resolved(`${command} ${path}`), /Cannot find recipe/, `${command} ${path}`);
});

test('a value whose description mentions a file or folder is known to be a path or not', () => {
  const mentioning = slackCommands(commands).flatMap((command) =>
    [
      ...command.arguments.map((one) => [`<${one.name()}>`, one.description] as const),
      ...command.options
        .filter((one) => !one.isBoolean())
        .map((one) => [one.flags, one.description] as const),
    ]
      .filter(
        ([term, description]) =>
          /file|folder|path|director(y|ies)/.test(description) && !/<.*(file|folder)/.test(term),
      )
      .map(([term]) => `${command.name} ${term}`),
  );
  assert.deepEqual(
    mentioning.toSorted(),
    [
      'migrate --image <image>',
      'node join --pool <pool>',
      'node replace --pool <pool>',
      'zone update --ssh-from <cidrs>',
      'zone upgrade --image <ami>',
    ],
    'give a path the placeholder <file> or <recipe-folder>, so that the bot confines it to its folders',
  );
});

test('a policy whose files folder does not exist is refused', () => {
  const file = join(root, 'policy.yaml');
  writeFileSync(file, `channel: C012AB3CD\nrules: []\nfiles: ${root}/none`);
  assert.throws(() => readSlackPolicy(file), /files: ".*none" — expected a folder that exists/);
});

test('a wildcard covers destructive types and options only with allowDestructive', () => {
  const may = (rule: object, permission: Permission, type: string): boolean =>
    hasPermission(
      policySchema.parse({
        channel: 'C1',
        rules: [
          { users: ['U1'], ...rule },
          { users: ['U2'], allowDestructive: true },
        ],
      }),
      { user: 'U1', groups: new Set() },
      permission,
      type,
    );
  assert.deepEqual(
    Object.keys(operations)
      .filter((type) => !may({ start: ['*'] }, 'start', type))
      .toSorted(),
    [
      'AdoptZone',
      'ApplyServices',
      'CleanUp',
      'DestroyZone',
      'EtcdRestore',
      'MaintainEtcd',
      'MigrateZone',
      'NodeRoll',
      'RestoreObjects',
      'RotateKeys',
      'UpdateZone',
      'WipeZone',
    ],
  );
  assert.ok(may({ start: ['DestroyZone'] }, 'start', 'DestroyZone'));
  assert.ok(may({ start: ['*'], allowDestructive: true }, 'start', 'DestroyZone'));
  assert.ok(!may({ start: ['BakeAmi'], allowDestructive: true }, 'start', 'DestroyZone'));
  assert.ok(may({ decide: ['*'] }, 'decide', 'DestroyZone'));
  assert.ok(!may({ start: ['PromoteZone'] }, 'start-destructive', 'PromoteZone'));
  assert.ok(may({ start: ['PromoteZone'], allowDestructive: true }, 'start-destructive', 'PromoteZone'));
  for (const text of ['zone promote z --withdraw', 'etcd backup z --keep-last 0', 'etcd backup z --every 1h'])
    assert.ok(hasDestructiveOption(parse(text)), text);
  assert.ok(!hasDestructiveOption(parse('zone promote z --share 10')));
});

test('the help lists every command and option, within the limits of Slack', () => {
  const overview = helpMessage(commands);
  assert.equal(responseRefusal(overview), undefined);
  for (const command of slackCommands(commands)) {
    assert.ok(shownText(overview).includes(command.description), command.name);
    const help = commandHelpMessage(command);
    assert.equal(responseRefusal(help), undefined);
    for (const { flags } of slackOptions(command)) assert.ok(shownText(help).includes(flags), flags);
  }
});

const planOf = (plan: string, value = 'value') =>
  planMessage({
    requests: [
      { id: 'upgrade-zone03', question: 'Replace zone03?', hash: '', plan, destroys: ['zone zone03'] },
    ],
    notes: [],
    button: { label: 'Start', value },
  });
const hasButtons = ({ blocks }: { readonly blocks: readonly object[] }): boolean =>
  blocks.some((block) => 'elements' in block);
const steps = (count: number): string =>
  Array.from({ length: count }, (_, at) => `step ${at}: create <a> & <b>`).join('\n');

test('a long plan is shown whole, below what it destroys', () => {
  for (const plan of [steps(800), '&'.repeat(2_000), `x${'🚀'.repeat(4_000)}`]) {
    const message = planOf(plan);
    assert.equal(responseRefusal(message), undefined);
    assert.ok(hasButtons(message));
    const [above = '', below = ''] = shownText(message).split('*Plan*');
    assert.match(above, /What this destroys\*\n```\nzone zone03\n/);
    assert.equal(below.replaceAll(/```|\n/g, ''), plan.replaceAll('\n', ''));
  }
});

test('a plan or command that does not fit has no button', () => {
  for (const [message, reason] of [
    [planOf(steps(8_000)), /^:no_entry: .*incomplete here and cannot be started[^]*zone zone03/],
    [planOf('short', 'x'.repeat(2_001)), /too long for a Slack button/],
  ] as const) {
    assert.equal(responseRefusal(message), undefined);
    assert.ok(!hasButtons(message));
    assert.match(shownText(message), reason);
  }
});
