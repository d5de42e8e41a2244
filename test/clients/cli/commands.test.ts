/** Tests the behaviour that all commands share, and the exit codes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import type { Command } from 'commander';
import { buildProgram } from '../../../clients/cli/program.ts';
import { flattenCommands } from '../../../clients/cli/run.ts';
import { describeError } from '../../../clients/terminal/failures.ts';
import { reportOutcome } from '../../../clients/terminal/conclude.ts';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { InvalidInput, ZonewrightError, type FailureType } from '../../../domain/errors.ts';
import { createTestUser } from './cli.ts';
import { runInProcess } from './in-process.ts';

const wordsTo = (command: Command): string[] =>
  command.parent === null ? [] : [...wordsTo(command.parent), command.name()];
const all = flattenCommands(buildProgram());
const verbs = all.filter(({ commands }) => commands.length === 0);

/** Returns placeholder values for a command's required arguments. */
const argumentsOf = (command: Command): string[] =>
  command.registeredArguments
    .filter(({ required }) => required)
    .map(({ argChoices }) => argChoices?.[0] ?? 'none');

suite('every command prints its help and refuses an unknown option', () => {
  for (const command of all) {
    const words = wordsTo(command);
    test(`${['zonewright', ...words].join(' ')}`, async () => {
      const help = await runInProcess(...words, '--help');
      assert.equal(help.code, 0);
      assert.equal(help.document?.format, 'text/1');
      assert.match(help.stdout, /^Usage: zonewright/);
      assert.equal((await runInProcess('help', ...words)).stdout, help.stdout);
      const wrong = await runInProcess(...words, ...argumentsOf(command), '--no-such-option', '--json');
      assert.equal(wrong.code, 2);
      assert.match(wrong.stderr, /^error: unknown option '--no-such-option'/);
      assert.ok(wrong.document?.format === 'error/1' && wrong.document.error.exitCode === 2);
    });
  }
});

suite('a missing required argument is a usage error', () => {
  for (const command of verbs.filter((one) => argumentsOf(one).length > 0)) {
    const words = wordsTo(command);
    test(words.join(' '), async () => {
      const { code, stderr, stdout } = await runInProcess(...words);
      assert.deepEqual([code, stdout], [2, '']);
      assert.match(stderr, /^error: missing required argument/);
    });
  }
});

/** Commands that need no context, or that read a file first. */
const WITHOUT_CONTEXT = /^(help|completion|init|validate|start|slack|sandbox|toolchain|context (list|use))/;

test('every command reports a missing context before it does anything', async (t) => {
  const { env } = createTestUser(t);
  const before = { ...process.env };
  t.after(() => (process.env = before));
  Object.assign(process.env, env);
  for (const command of verbs) {
    const words = wordsTo(command);
    if (WITHOUT_CONTEXT.test(words.join(' '))) continue;
    const yes = command.options.some(({ long }) => long === '--yes') ? ['--yes'] : [];
    const { code, stderr, document } = await runInProcess(
      ...words,
      ...argumentsOf(command),
      ...yes,
      '--json',
    );
    assert.equal(code, 2, `${words.join(' ')}: ${stderr}`);
    assert.equal(document?.format, 'error/1', words.join(' '));
    assert.match(stderr, /^error: Cannot /, words.join(' '));
  }
});

suite('exit codes', () => {
  const exitCodes: Record<FailureType, number> = {
    InvalidInput: 2,
    Conflict: 3,
    GateFailed: 3,
    Declined: 3,
    CloudRefused: 3,
    NotYet: 1,
    ForeignResource: 1,
    CloudUnavailable: 1,
    Fenced: 1,
    MachineFailed: 1,
    GaveUp: 1,
    Aborted: 1,
    Leftover: 1,
    Broken: 1,
  };
  for (const [type, code] of Object.entries(exitCodes))
    test(`a command that fails with ${type} exits with ${code}`, () =>
      assert.equal(describeError(new ZonewrightError(type as FailureType, 'x')).exitCode, code));

  test('a client error keeps its own exit code, and an unexpected error exits with 1', () => {
    assert.equal(describeError(new InvalidInput('x', [])).exitCode, 2);
    for (const [kind, code] of Object.entries(EXIT))
      assert.equal(describeError(new ClientError(kind, 'x')).exitCode, code);
    assert.equal(describeError(new TypeError('a fault of ours')).exitCode, 1);
  });

  const nothing = () => undefined;
  const silent = { json: false, result: nothing, line: nothing, progress: nothing };
  const failed = (type: string) => ({
    operation: 'x',
    state: 'failed' as const,
    error: { type, message: '' },
  });
  for (const [what, outcome, options, code] of [
    ['is done', { operation: 'x', state: 'done', result: 1 }, {}, 0],
    ['is detached', { operation: 'x', state: 'running' }, { detach: true }, 0],
    ['is still running when --wait expires', { operation: 'x', state: 'running' }, { wait: 1 }, 4],
    ['failed', failed('MachineFailed'), {}, 1],
    ['was aborted', failed('Aborted'), {}, 1],
    ['refused its input', failed('InvalidInput'), {}, 2],
    ['was declined', failed('Declined'), {}, 3],
    ['conflicted with another', failed('Conflict'), {}, 3],
  ] as const)
    test(`the command exits with ${code} if the operation ${what}`, () =>
      assert.equal(reportOutcome(silent, outcome, options, String), code));
});

test('every format of --json is documented', () => {
  const root = join(import.meta.dirname, '../../..');
  const types = readFileSync(join(root, 'clients/terminal/documents.ts'), 'utf8');
  const page = readFileSync(join(root, 'docs/reference/json.md'), 'utf8');
  const formats = [...types.matchAll(/^ {2}'([\w-]+\/\d+)':/gm)].map(([, format = '']) => format);
  assert.ok(formats.length > 30);
  assert.deepEqual(
    formats.filter((format) => !page.includes(`\`${format}\``)),
    [],
    'to update it: node schema/generate.ts',
  );
});
