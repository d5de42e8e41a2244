/** `--shard`, `--budget` and `--resume`, and the seeds that rotate sampled cases. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { execFileSync } from 'node:child_process';
import { findTests, isStory, type TestFile } from '../runner/files.ts';
import { parseOptions } from '../runner/options.ts';
import { minutesOf, shardOf } from '../runner/schedule.ts';
import { selectTests } from '../runner/suites.ts';
import { TestRun } from '../runner/test-run.ts';
import { sampleAt } from '../sampling.ts';
import { filesWithoutPass, gateProblem, readGatePasses } from '../runner/gate-passes.ts';

delete process.env['ZONEWRIGHT_SEED'];
const PASS = { passed: 1, failed: 0, skipped: 0, ms: 1, failures: [], skips: [], output: '' };
const FAIL = { ...PASS, failed: 1 };
const pathOf = (name: string) => `test/${name}.test.ts`;
const namesOf = (files: readonly TestFile[]) => files.map(({ path }) => path.split(/\W/)[1]).join(' ');

/** A checkout with five files of ten minutes each. `b` imports a module through a fixture. */
function project(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'zonewright-schedule-'));
  t.after(() => rmSync(root, { recursive: true }));
  t.mock.timers.enable({ apis: ['Date'], now: 1_000 });
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const files = ['a', 'b', 'c', 'd', 'nodes'].map((name): TestFile => ({
    path: pathOf(name),
    stage: 'alone',
    gateMinutes: 10,
  }));
  for (const path of [...files.map((file) => file.path), 'domain/rule.ts', 'workflows/node/join.ts'])
    write(path, '');
  write(pathOf('b'), "import {} from './fixture.ts';\n");
  write('test/fixture.ts', "import {} from '../domain/rule.ts';\n");
  const start = (...args: string[]) => {
    t.mock.timers.tick(1_000);
    return new TestRun(root, parseOptions(['--gate', ...args]), files);
  };
  /** Commits everything, and forgets the runs on this computer. */
  const commit = (year: number) => {
    const env = { PATH: process.env['PATH'], GIT_COMMITTER_DATE: `${year}-01-01T00:00:00Z` };
    const user = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
    const git = (...args) =>
      execFileSync('git', [...user, ...args], { cwd: root, env, encoding: 'utf8', stdio: 'pipe' });
    write('.gitignore', 'test-results');
    rmSync(join(root, 'test-results'), { recursive: true, force: true });
    for (const args of ['init', 'add .', 'commit --allow-empty -m change']) git(...args.split(' '));
    return git('rev-parse', 'HEAD').trim();
  };
  return { root, files, write, start, commit };
}

test('shards hold every gate file once, in order, and differ by less than a minute', () => {
  const files = selectTests(findTests(join(import.meta.dirname, '../..')), 'gate');
  const shards = [1, 2, 3, 4].map((index) => shardOf(files, index, 4));
  const inOrder = (some: TestFile[]) => some.toSorted((a, b) => files.indexOf(a) - files.indexOf(b));
  assert.deepEqual(inOrder(shards.flat()), files);
  assert.deepEqual(shards.map(inOrder), shards);
  const minutes = shards.map((shard) => shard.reduce((sum, file) => sum + minutesOf(file), 0));
  assert.ok(Math.max(...minutes) - Math.min(...minutes) < 1, minutes.join());
});

test('no number of shards splits a story', () => {
  const files = selectTests(findTests(join(import.meta.dirname, '../..')), 'gate');
  const storiesOf = (some) => [...new Set(some.map(({ stage }) => stage).filter(isStory))];
  assert.notDeepEqual(storiesOf(files), []);
  for (let count = 2; count < 12; count++) {
    const shards = Array.from({ length: count }, (_, at) => shardOf(files, at + 1, count));
    assert.equal(shards.flatMap(storiesOf).length, storiesOf(files).length);
  }
});

test('a budget goes to what failed, then to what changes touch, then to what has not run for longest', (t) => {
  const { write, start } = project(t);
  for (const name of ['c', 'a', 'b', 'nodes', 'd']) start().add(pathOf(name), name === 'd' ? FAIL : PASS);
  write('domain/rule.ts', 'changed');
  write('workflows/node/join.ts', 'changed');
  const chosen = (minutes: string) =>
    start('--budget', minutes)
      .batches()
      .map(({ files }) => namesOf(files));
  assert.deepEqual(chosen('19'), ['d']);
  assert.deepEqual(chosen('40'), ['d', 'b nodes', 'c']);
});

test('in a fresh clone, a budget goes by the commit at which each file last passed', (t) => {
  const { write, start, commit } = project(t);
  commit(2020);
  for (const name of ['b', 'd']) start().add(pathOf(name), PASS);
  write('domain/rule.ts', 'changed');
  commit(2021);
  for (const name of ['a', 'c']) start().add(pathOf(name), PASS);
  commit(2022);
  const batches = start('--budget', '30').batches();
  assert.deepEqual(
    batches.map(({ reason, files }) => `${reason}: ${namesOf(files)}`),
    ['touched by changes: b', 'not run for longest: d nodes'],
  );
});

test('only a complete pass of an unchanged checkout is recorded', (t) => {
  const { root, files, write, start, commit } = project(t);
  const release = commit(2020);
  start().add(pathOf('a'), PASS);
  const later = commit(2021);
  const run = start();
  run.add(pathOf('b'), { ...PASS, skips: [{ name: 'one', reason: 'not in the sample of this seed' }] });
  run.add(pathOf('c'), { ...PASS, skips: [{ name: 'one', reason: 'needs the optional tool zlint' }] });
  for (const result of [PASS, FAIL]) run.add(pathOf('d'), result);
  write('domain/rule.ts', 'changed while the file ran');
  run.add(pathOf('nodes'), PASS);
  assert.deepEqual(readGatePasses(root), {
    [pathOf('a')]: release,
    [pathOf('b')]: later,
    [pathOf('d')]: null,
  });
  const problem = gateProblem(root, files);
  assert.deepEqual(problem.split('\n  ').slice(1), ['b', 'c', 'd', 'nodes'].map(pathOf));
});

test('a pass of the core counts until anything changes, and another pass until its inputs change', (t) => {
  const { root, files, write, start, commit } = project(t);
  files[0] = { ...files[0], stage: 'shared zone' };
  commit(2020);
  for (const { path } of files) start().add(path, PASS);
  write('docs/releases/1.0.0.md', 'Released on 2021-01-01.');
  commit(2021);
  assert.equal(gateProblem(root, files), undefined);
  write('clients/other.ts', 'no test is about this file');
  assert.equal(namesOf(filesWithoutPass(root, files)), 'a');
  write('domain/rule.ts', 'changed');
  commit(2022);
  assert.equal(namesOf(filesWithoutPass(root, files)), 'a b');
  write('test/gate-passes.json', JSON.stringify({ ...readGatePasses(root), [pathOf('c')]: 'f'.repeat(40) }));
  assert.equal(namesOf(filesWithoutPass(root, files)), 'a b c', 'a commit that the clone lacks');
});

test('gate-passes.json has an entry for each gate file, and for no other file', () => {
  const root = join(import.meta.dirname, '../..');
  const paths = selectTests(findTests(root), 'gate').map(({ path }) => path);
  assert.deepEqual(Object.keys(readGatePasses(root)), paths.toSorted());
});

test('a resumed run keeps its passes, and repeats what failed, changed, was skipped or passed before it began', (t) => {
  const { write, start } = project(t);
  assert.throws(() => start('--resume'), /Cannot resume/);
  start().add(pathOf('nodes'), PASS);
  const run = start();
  for (const name of ['a', 'b', 'c']) run.add(pathOf(name), name === 'c' ? FAIL : PASS);
  run.skip(new Map([[pathOf('d'), 'needs root']]));
  write('domain/rule.ts', 'changed');
  assert.equal(namesOf(start('--resume').pending()), 'b c d nodes');
  start('c').add(pathOf('c'), PASS);
  assert.equal(namesOf(start('--resume').pending()), 'b d nodes');
});

test("a file's seed advances after a pass and stays after a failure, unless --seed sets it", (t) => {
  const { start } = project(t);
  const run = start('--seed', '7');
  run.add(pathOf('a'), PASS);
  run.add(pathOf('b'), FAIL);
  assert.deepEqual(['a', 'b'].map(pathOf).map(start().seedOf), ['8', '7']);
  assert.equal(start('--seed', '3').seedOf(pathOf('a')), '3');
});

test('consecutive seeds reach every case in the fewest runs', () => {
  for (const [total, count] of [
    [18, 3],
    [8, 3],
    [5, 1],
    [2, 3],
  ] as const) {
    const runs = Array.from({ length: Math.ceil(total / count) }, (_, n) =>
      sampleAt(2 ** 31 + n, 'rows', [...Array(total).keys()], count),
    );
    assert.equal(new Set(runs.flat()).size, total);
    for (const run of runs) assert.equal(run.length, Math.min(count, total));
  }
});

test('a bad option is refused with its value', () => {
  for (const [option, value] of [
    ['--shard', '0/2'],
    ['--shard', '3/2'],
    ['--shard', '2'],
    ['--budget', '1h'],
    ['--budget', '0'],
    ['--seed', 'x'],
  ] as const)
    assert.throws(() => parseOptions([option, value]), new RegExp(`${option} "${value}": expected`));
});

test('two suites cannot be combined', () => {
  assert.throws(() => parseOptions(['--all', '--quick']), /--all cannot be combined with --quick/);
  assert.throws(() => parseOptions(['--gate', '--rest']), /--rest is an option of "npm test"/);
  assert.equal(parseOptions(['--gate', '--core']).suite, 'core');
});
