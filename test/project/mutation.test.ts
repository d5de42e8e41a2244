/** Tests `npm run mutate` on a small project. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseModule } from '../mutation/mutants.ts';

const SOURCE = `const KEPT = ['pinned', 'running'];
export const mayDelete = (state: string): boolean => !KEPT.includes(state);`;
const WEAK_TEST = `assert.deepEqual(['old', 'pinned'].filter(stored), ['old'])`;

function mutateWith(t, body, reasons = {}, source = SOURCE) {
  const root = mkdtempSync(join(tmpdir(), 'zonewright-mutation-'));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'test'));
  writeFileSync(join(root, 'rule.ts'), source);
  writeFileSync(
    join(root, 'test/rule.test.ts'),
    `import assert from 'node:assert/strict';
     import { test } from 'node:test';
     import { mayDelete } from '../rule.ts';
     const stored = mayDelete;
     let runs = 0;
     test('rule', () => ${body});`,
  );
  const script = `import { mutate } from ${JSON.stringify(import.meta.resolve('../mutation/mutate.ts'))};
    process.exitCode = (await mutate(...JSON.parse(process.argv[1]))) ? 0 : 1;`;
  const input = JSON.stringify([root, [{ file: 'rule.ts', tests: ['rule'], reasons }]]);
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--input-type=module', '-e', script, input],
    { encoding: 'utf8' },
  );
  assert.equal(readFileSync(join(root, 'rule.ts'), 'utf8'), source);
  return `${stdout}${stderr}exit ${status}`;
}

test('a survivor fails the run, unless it has a reason', (t) => {
  assert.match(mutateWith(t, WEAK_TEST), /3 of 4 killed.*line 1, survived: KEPT: without 'running'.*exit 1/s);
  assert.match(
    mutateWith(t, WEAK_TEST, { "KEPT: without 'running'": 'why' }),
    /1 survived with a reason.*exit 0/s,
  );
});

test('a reason for a killed or unknown mutant fails the run', (t) => {
  const reasons = { "KEPT: without 'running'": 'why', "KEPT: without 'pinned'": 'why', gone: 'why' };
  assert.match(mutateWith(t, WEAK_TEST, reasons), /2 stale reasons.*exit 1/s);
});

test('a test that passes only once kills no mutant', (t) => {
  assert.match(mutateWith(t, 'assert.equal(runs++, 0)'), /"rule" fails without a mutant.*exit 1/s);
});

test('an endless loop is interrupted and named', (t) => {
  const source = 'export function mayDelete(done) { for (;;) if (done) return; }';
  assert.match(mutateWith(t, 'mayDelete(true)', {}, source), /timed out: mayDelete: done → false/);
});

test('each operand, boundary, fallback, check and entry of a list is mutated', () => {
  for (const [expression, expected] of Object.entries({
    'a && !b(c) ? 1 : 2': 'a → true; a → false; b(c) → true; b(c) → false',
    'a < b': 'a < b → true; a < b → false; a < b → <=',
    'a.filter(b)': 'b → true; b → false',
    'a ?? b()': 'a → undefined; b() → undefined',
    '() => { assertSafe(a); }': 'without assertSafe(a)',
    '`a b`.split(c)': 'without a; without b',
    '/^(?:a|[|]b)\\|/': 'without /a/; without /[|]b/',
  })) {
    const { mutants } = parseModule(`const x = ${expression};`);
    assert.equal(mutants.map(({ name }) => name.replace('x: ', '')).join('; '), expected);
  }
});
