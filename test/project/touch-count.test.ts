/**
 * Limits how many files a new operation or start option must touch. A copy of the tree with only the listed edits must
 * pass the type check, lint and the checks for every operation, and must offer the new command and option.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { operations } from '../../domain/operations.ts';
import { TOY_OPERATION, TOY_OPTION, TOY_TEST, type Edit } from './toy-changes.ts';

const root = join(import.meta.dirname, '../..');
const copy = mkdtempSync(join(tmpdir(), 'zonewright-touch-'));
const LEFT_OUT = new Set(['node_modules', '.git'].map((name) => join(root, name)));

before(async () => {
  cpSync(root, copy, { recursive: true, filter: (path) => !LEFT_OUT.has(path) });
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
  for (const edit of [...TOY_OPERATION, ...TOY_OPTION, TOY_TEST]) apply(edit);
  await run('schema/operation-traits.ts');
  await run('schema/generate.ts');
  await run('docs/reference/operations/generate.ts');
});
after(() => rmSync(copy, { recursive: true, force: true }));

function apply({ path, after: place, text }: Edit): void {
  const file = join(copy, path);
  mkdirSync(dirname(file), { recursive: true });
  if (place === undefined) return writeFileSync(file, text);
  const [head, ...rest] = readFileSync(file, 'utf8').split(place);
  assert.equal(rest.length, 1, `"${path}" contains the anchor text exactly once`);
  writeFileSync(file, [head, place, text, ...rest].join(''));
}

/** Runs Node in the copy, and returns its stdout. */
async function run(...args: readonly string[]): Promise<string> {
  // With this variable, a test file would report to the parent runner instead of printing.
  const { NODE_TEST_CONTEXT: _runner, ...env } = process.env;
  const options = { cwd: copy, env, maxBuffer: 1 << 26 };
  try {
    return (await promisify(execFile)(process.execPath, [...args], options)).stdout;
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    return assert.fail(`${args.join(' ')}:\n${stdout}${stderr}`);
  }
}

/** Returns the commands that have this option. */
async function commandsWith(option: string): Promise<string[]> {
  const program = `
    import { buildProgram } from './clients/cli/program.ts';
    import { flattenCommands } from './clients/cli/run.ts';
    for (const { parent, options, ...command } of flattenCommands(buildProgram()))
      if (options.some(({ long }) => long === '--${option}')) console.log(parent.name(), command._name);
  `;
  return (await run('--input-type=module', '-e', program)).split('\n').filter(Boolean).toSorted();
}

test('a new operation touches at most seven files, and a new start option at most two', () => {
  const filesOf = (edits: readonly Edit[]) => new Set(edits.map(({ path }) => path)).size;
  assert.ok(filesOf(TOY_OPERATION) <= 7);
  assert.ok(filesOf(TOY_OPTION) <= 2);
});

test('the edited copy passes the type check and lint', async () => {
  await run('node_modules/typescript/bin/tsc');
  await run('node_modules/oxlint/bin/oxlint', '--type-aware', '--deny-warnings');
});

test('the new operation runs, and passes all checks except the one for a recorded history', async () => {
  await run('--test', '--test-skip-pattern=recorded history', 'test/project/operations.test.ts');
  await run('--test', 'test/workflows/greet-zone.test.ts');
});

test('every command that starts an operation has the new option, including the new command', async () => {
  const commands = await commandsWith('mood');
  // Several commands can start the same operation type.
  assert.ok(commands.length > Object.keys(operations).length, commands.join(', '));
  assert.ok(commands.includes('zone greet'));
  assert.deepEqual(await commandsWith('question-deadline'), commands);
  const reference = readFileSync(join(copy, 'docs/reference/operations/README.md'), 'utf8');
  assert.match(reference, /\[GreetZone\]\(greet-zone\.md#greetzone\)/);
  assert.match(reference, /`--mood <text>`/);
});
