/** Checks the help texts: examples, argument descriptions, and the groups of the top-level help. */
import assert from 'node:assert/strict';
import { test, mock } from 'node:test';
import { split } from 'shlex';
import { buildProgram } from '../../../clients/cli/program.ts';
import { flattenCommands } from '../../../clients/cli/run.ts';
import type { CliCommand } from '../../../clients/cli/shared/command.ts';
import { runInProcess } from './in-process.ts';
import { Command } from 'commander';

interface Entry {
  readonly path: readonly string[];
  readonly command: CliCommand;
}

const walk = (command: CliCommand, path: readonly string[] = []): Entry[] => [
  { path, command },
  ...command.visibleCommands().flatMap((sub) => walk(sub, [...path, sub.name()])),
];
const entries = walk(buildProgram());

/** Parses a command line with the real argument and option parsers, without running the command. */
function parseOnly(args: string): void {
  // A command's hooks are part of running it.
  const hook = mock.method(Command.prototype, 'hook', function (this: Command) {
    return this;
  });
  const program = buildProgram();
  hook.mock.restore();
  let parsed = false;
  for (const command of flattenCommands(program)) {
    command.configureOutput({ writeErr: () => undefined });
    if (command.commands.length === 0) command.action(() => void (parsed = true));
  }
  program.parse(split(args), { from: 'user' });
  assert.ok(parsed, 'the line selects no command');
}

test('the help of every command shows an example of that command', () => {
  assert.ok(entries.length > 80, `only ${entries.length} commands found`);
  const missing = entries.filter(({ path, command }) => {
    const [, examples = ''] = command.helpInformation().split('\nExamples:\n');
    return !new RegExp(`^  ${['zonewright', ...path].join(' ')}( |$)`, 'm').test(examples);
  });
  assert.deepEqual(
    missing.map(({ path }) => path.join(' ')),
    [],
  );
});

test('every example parses, including its option values', () => {
  for (const args of new Set(entries.flatMap(({ command }) => command.examples().map(({ args }) => args))))
    assert.doesNotThrow(() => parseOnly(args), args);
});

test('the example check rejects unknown options, invalid values and missing arguments', () => {
  assert.throws(() => parseOnly('zone list --everything'), /unknown option/);
  assert.throws(() => parseOnly('etcd backup zone03 --every often'), /Expected a duration/);
  assert.throws(() => parseOnly('service scale zone03 web'), /missing required argument/);
});

test('every command, argument and option has a description', () => {
  for (const { path, command } of entries) {
    const descriptions = [
      command.description(),
      ...command.registeredArguments.map(({ description }) => description),
      ...command.options.filter(({ hidden }) => !hidden).map(({ description }) => description),
    ];
    assert.ok(descriptions.every(Boolean), path.join(' '));
  }
});

test('the top-level help defines a zone and groups every command by task', async () => {
  const { stdout } = await runInProcess('--help');
  assert.match(stdout, /^A zone is one Kubernetes cluster/m);
  assert.match(stdout, /^Manage zones:\n {2}zone /m);
  assert.match(stdout, /^Deploy services:\n {2}service /m);
  assert.doesNotMatch(stdout, /^Commands:/m);
});

test('help with --json is a single document that includes the examples', async () => {
  const { stdout } = await runInProcess('zone', 'create', '--help', '--json');
  assert.match((JSON.parse(stdout) as { text: string }).text, /^Usage: .*\nExamples:\n/s);
});
