import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { artifactPath, writeResults } from '../runner/artifacts.ts';
import { findTests } from '../runner/files.ts';
import { GATE_FILES } from '../runner/gate-files.ts';
import {
  failureLines,
  fileLine,
  formatTotals,
  truncateMiddle,
  planLines,
  summaryLines,
} from '../runner/report.ts';
import { skippedWithoutRoot, toolsOf } from '../runner/requirements.ts';
import { runFile, skippedFile } from '../runner/run-file.ts';
import type { FileResult } from '../runner/run-file.ts';
import { runFiles } from '../runner/run-files.ts';
import { runStep } from '../runner/step.ts';
import { leftOutLines, selectTests, type Suite } from '../runner/suites.ts';
import { deadlineMs } from '../waiting.ts';
import { brokenImports } from '../runner/link.ts';
import { gateDurationSentence, TESTING_PAGE } from '../runner/gate-duration.ts';

const checkout = join(import.meta.dirname, '../..');
const filesOf = (suite: Suite, ...filters: string[]) =>
  selectTests(findTests(checkout), suite, filters, true);
const pathsOf = (suite: Suite, ...filters: string[]) => filesOf(suite, ...filters).map(({ path }) => path);

let root: string;
before(() => {
  root = mkdtempSync(join(tmpdir(), 'zonewright-runner-'));
});
after(() => rmSync(root, { recursive: true, force: true }));

const HEADER =
  "import { describe, test, before } from 'node:test';\nimport assert from 'node:assert/strict';\n";

function write(path: string, text: string): string {
  const file = join(root, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, HEADER + text);
  return file;
}

/** Runs a test file. Node refuses to run tests from inside a test, so `NODE_TEST_CONTEXT` is unset meanwhile. */
async function run(name: string, text: string, limitMs = 20_000): Promise<FileResult> {
  const marker = process.env['NODE_TEST_CONTEXT'];
  delete process.env['NODE_TEST_CONTEXT'];
  try {
    return await runFile(write(`alone/${name}.test.ts`, text), limitMs);
  } finally {
    if (marker !== undefined) process.env['NODE_TEST_CONTEXT'] = marker;
  }
}

const counts = ({ passed, failed, skipped }: FileResult): string => `${passed} ${failed} ${skipped}`;

test('tests inside a suite are counted once', async () => {
  const result = await run(
    'good',
    "describe('suite', () => { test('a', () => {}); test('b', { skip: true }, () => {}); });",
  );
  assert.equal(counts(result), '1 0 1');
  assert.match(fileLine('x.test.ts', result), /^ok {3}x\.test\.ts {2}1 passed, 1 skipped {2}\d+ ms$/);
});

test("a failing test is reported with its suite, its error and the file's output", async () => {
  const result = await run(
    'bad',
    "describe('suite', () => { test('good', () => {}); test('inner', () => { console.log('noise'); assert.equal(1, 2, 'one is two'); }); });",
  );
  assert.equal(counts(result), '1 1 0');
  const text = failureLines('x.test.ts', result);
  assert.match(text, /x\.test\.ts:3\nsuite > inner\n/);
  assert.match(text, /one is two/);
  assert.match(text, /Output of x\.test\.ts:\n {2}noise/);
});

test('a failing hook fails the file', async () => {
  const result = await run(
    'hook',
    "describe('suite', () => { before(() => { throw new Error('setup failed'); }); test('a', () => {}); });",
  );
  assert.equal(result.passed, 0);
  assert.ok(result.failed >= 1);
  assert.match(failureLines('x', result), /setup failed/);
});

test('a file without tests fails', async () => {
  const result = await run('empty', '');
  assert.equal(counts(result), '0 1 0');
  assert.match(failureLines('x', result), /has no tests/);
});

test('a file that crashes after its tests passed fails', async () => {
  const late = await run(
    'late',
    "test('a', () => {}); setTimeout(() => { throw new Error('too late'); }, 20);",
  );
  assert.equal(counts(late), '1 1 0');
  assert.match(failureLines('x', late), /outside its tests[^]*too late/);
  const gone = await run('gone', 'process.exit(3);');
  assert.equal(counts(gone), '0 1 0');
});

test('a file that hangs is stopped at its time limit', async () => {
  const result = await run(
    'hang',
    "test('a', async () => { await new Promise(() => setInterval(() => {}, 1000)); });",
    1_500,
  );
  assert.equal(counts(result), '0 1 0');
  assert.match(failureLines('x', result), /stopped at its time limit/);
});

test('a file that is slow, but keeps finishing tests, is not stopped', async () => {
  const result = await run(
    'slow',
    'for (let n = 0; n < 30; n++) test(`${n}`, () => new Promise((done) => setTimeout(done, 200)));',
    5_000,
  );
  assert.equal(counts(result), '30 0 0');
});

test('the child processes of a stopped file are killed too', async () => {
  const note = join(root, 'pid');
  const start = `const { spawn } = await import('node:child_process'); const { writeFileSync } = await import('node:fs');
    const child = spawn('sleep', ['600'], { stdio: 'ignore' }); writeFileSync('${note}', String(child.pid));`;
  await run(
    'leaver',
    `process.on('SIGTERM', () => {}); test('a', async () => { ${start} await new Promise(() => setInterval(() => {}, 1000)); });`,
    2_500,
  );
  const pid = Number(readFileSync(note, 'utf8'));
  assert.ok(pid > 0);
  // A killed process stays in /proc until it is reaped.
  const ended = async (): Promise<boolean> => {
    for (let attempt = 0; attempt < 50; attempt++) {
      if (!existsSync(`/proc/${pid}`)) return true;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    return false;
  };
  assert.ok(await ended());
});

test('a new file runs in the main suite, in the stage of its folder', () => {
  for (const path of [
    'system/b',
    'faults/c',
    'sandbox/a/d',
    'sandbox/aws-e',
    'domain/z',
    'zone/new',
    'zone/logs',
  ])
    write(`test/${path}.test.ts`, '');
  write('test/domain/not-a-test.ts', '');
  assert.deepEqual(
    selectTests(findTests(root), 'all').map(({ path, stage }) => `${stage}: ${path}`),
    [
      'unit: test/domain/z.test.ts',
      'unit: test/sandbox/aws-e.test.ts',
      'sandbox: test/sandbox/a/d.test.ts',
      'sandbox: test/faults/c.test.ts',
      'sandbox: test/system/b.test.ts',
      'shared zone: test/zone/new.test.ts',
    ],
  );
});

test('npm test, its rest and the gate together run every file once, and every file listed for the gate exists', () => {
  assert.deepEqual(
    [...pathsOf('test'), ...pathsOf('rest'), ...pathsOf('gate')].toSorted(),
    pathsOf('exhaustive').toSorted(),
  );
  assert.deepEqual(pathsOf('gate'), Object.values(GATE_FILES).flatMap(Object.keys));
});

test('npm test runs the demo, replay, and the decisions of all six workflows', () => {
  const decisions =
    'bake-ami create-zone rolling-service-update etcd-backup-restore node-join node-remove'.split(' ');
  const names = [
    'system/demo',
    'workflows/replay/replay',
    ...decisions.map((name) => `workflows/decisions/${name}`),
  ];
  const paths = pathsOf('test');
  assert.deepEqual(
    names.filter((name) => !paths.includes(`test/${name}.test.ts`)),
    [],
  );
});

test('without root, npm test runs the light demo instead, and names the workflows that it leaves out', () => {
  const files = findTests(checkout);
  const asUser = selectTests(files, 'test', [], false);
  assert.deepEqual(
    asUser.map(({ path }) => path),
    [...pathsOf('quick'), 'test/system/light-demo.test.ts'],
  );
  assert.equal(skippedWithoutRoot(asUser).size, 0);
  assert.match(leftOutLines(files, false).join(' '), /BakeAmi, CreateZone, NodeJoin and NodeRemove ran only/);
  assert.doesNotMatch(leftOutLines(files, true).join(' '), /BakeAmi/);
});

test('no quick file needs a tool', () => {
  const withTools = filesOf('quick').filter((file) => toolsOf(checkout, file).length > 0);
  assert.deepEqual(withTools, []);
});

test('--all is npm test and its rest, and a file that is named runs in any suite', () => {
  assert.deepEqual(pathsOf('all').toSorted(), [...pathsOf('test'), ...pathsOf('rest')].toSorted());
  assert.deepEqual(pathsOf('test', 'zone/zero-loss'), ['test/zone/zero-loss.test.ts']);
  assert.deepEqual(pathsOf('gate', 'project/runner.test'), ['test/project/runner.test.ts']);
  assert.deepEqual(pathsOf('test', 'nothing-like-it'), []);
});

test('a file needs the tools of its fixtures, and a suite none that only a later suite uses', () => {
  const tools = (suite: Suite, ...filters: string[]) =>
    new Set<string>(filesOf(suite, ...filters).flatMap((file) => toolsOf(checkout, file)));
  assert.deepEqual([...tools('test', 'domain/plan.test')], []);
  assert.deepEqual([...tools('test', 'sandbox/aws-s3')].toSorted(), ['moto', 'versitygw']);
  assert.deepEqual([...tools('test')].toSorted(), [
    'base-root',
    'coredns',
    'debian-packages',
    'moto',
    'temporal',
    'unbound',
    'versitygw',
  ]);
  const inTest = tools('all');
  const inGate = tools('gate');
  for (const name of ['add-ons', 'oauth2-proxy', 'official-containerd', 'victoria-logs', 'zlint'])
    assert.deepEqual([name, inTest.has(name), inGate.has(name)], [name, false, true]);
});

test('without root, the files that need it are skipped and the others run', async () => {
  const files = filesOf('test', 'domain/plan.test', 'sandbox/load', 'agents/alerts', 'zone/logs');
  assert.deepEqual(Object.fromEntries(skippedWithoutRoot(files)), {
    'test/agents/alerts.test.ts': 'needs root',
    'test/zone/logs.test.ts': 'needs root',
  });
});

test('the summary lists the slowest file first, and every skipped test or suite with its reason', async () => {
  const suite = await run(
    'skipped-suite',
    "describe('suite', { skip: 'needs root' }, () => { test('a', () => {}); });",
  );
  assert.equal(counts(suite), '0 0 1');
  const late = await run(
    'skipped-test',
    "describe('suite', () => { test('b', (t) => t.skip('no browser')); });",
  );
  const results = new Map([
    ['one', { ...suite, ms: 1_000 }],
    ['two', { ...late, ms: 2_500 }],
    ['three', skippedFile('needs root')],
  ]);
  assert.deepEqual(summaryLines(results).filter(Boolean), [
    'Slowest files:',
    '     2.5 s  two',
    '     1.0 s  one',
    '3 skipped:',
    '  needs root',
    '    one: suite',
    '    three: all tests',
    '  no browser',
    '    two: suite > b',
  ]);
});

test('the summary repeats the first error of each failed file', async () => {
  const result = await run('broken', "before(() => { throw new Error('no server'); }); test('a', () => {});");
  const lines = summaryLines(new Map([['broken', result]])).filter(Boolean);
  assert.deepEqual(lines.slice(-3), ['Failed files:', '  broken', '    a: Error: no server']);
});

test('the plan adds up the estimates, and accounts for unit tests running in parallel', () => {
  const unit = ['a', 'b', 'c', 'd'].map((path) => ({ path, stage: 'unit' as const, gateMinutes: 1 }));
  const lines = planLines([...unit, { path: 'e', stage: 'own zone', gateMinutes: 5 }], 2);
  assert.equal(lines[0], 'unit: 4 files, 2 at a time, about 2 minutes');
  assert.match(lines.at(-1) ?? '', /^5 files; an estimated 7 minutes/);
});

test('the results file has the commit, the seed, and the result and time of each file', async () => {
  const result = await run('recorded', "test('a', () => {}); test('b', () => assert.fail());");
  const path = artifactPath('gate.json', root);
  const record = {
    suite: 'gate',
    seed: '7',
    filters: [],
    commit: 'abc',
    hasUncommittedChanges: false,
    startedAt: '2026-01-02T00:00:00.000Z',
    finishedAt: null,
  };
  writeResults(path, record, new Map([['one', { ...result, ms: 1_234 }]]));
  assert.deepEqual(JSON.parse(readFileSync(path, 'utf8')), {
    ...record,
    files: [
      {
        file: 'one',
        result: 'failed',
        seconds: 1.2,
        passed: 1,
        failed: 1,
        skipped: 0,
        failures: ['b'],
        skips: [],
      },
    ],
  });
});

test('the totals of several files are added up, and failures are printed', async () => {
  const marker = process.env['NODE_TEST_CONTEXT'];
  delete process.env['NODE_TEST_CONTEXT'];
  write('test/sum/one.test.ts', "test('a', () => {}); test('b', () => {});");
  write('test/sum/two.test.ts', "test('a', () => { throw new Error('broken here'); });");
  const printed: string[] = [];
  const print = (text: string): void => void printed.push(text);
  const totals = await runFiles(selectTests(findTests(root), 'test', ['test/sum/']), {
    root,
    concurrency: 2,
    limitMs: 20_000,
    print,
  });
  if (marker !== undefined) process.env['NODE_TEST_CONTEXT'] = marker;
  assert.equal(formatTotals(totals), '2 passed, 1 failed');
  assert.match(printed.join('\n'), /broken here/);
});

test('a failed file is repeated once after all others, and is flaky if it then passes', async (t) => {
  const marker = process.env['NODE_TEST_CONTEXT'];
  delete process.env['NODE_TEST_CONTEXT'];
  t.after(() => marker !== undefined && (process.env['NODE_TEST_CONTEXT'] = marker));
  const log = join(root, 'attempts');
  const logging = (name: string, check: string) =>
    write(
      `test/repeat/${name}.test.ts`,
      `import { appendFileSync, readFileSync } from 'node:fs';
      appendFileSync('${log}', '${name} ');
      test('it', () => assert.match(readFileSync('${log}', 'utf8'), ${check}, 'not this time'));`,
    );
  logging('a', '/a .*a /');
  logging('b', '/never/');
  logging('c', '/c/');
  const results = new Map();
  const totals = await runFiles(selectTests(findTests(root), 'test', ['test/repeat/']), {
    root,
    concurrency: 1,
    limitMs: deadlineMs(20),
    print: () => {},
    onResult: (path, result) => results.set(path, result),
  });
  assert.equal(readFileSync(log, 'utf8'), 'a b c a b ');
  assert.equal(formatTotals(totals), '2 passed, 1 failed');
  assert.match(
    summaryLines(results).join('\n'),
    /\nFlaky files.*:\n {2}test\/repeat\/a.test.ts\n.*not this time\n\nFailed files:\n {2}test\/repeat\/b.test.ts\n/,
  );
});

test('the files of a batch share a process, but not their hooks, variables or failures', async (t) => {
  const marker = process.env['NODE_TEST_CONTEXT'];
  delete process.env['NODE_TEST_CONTEXT'];
  t.after(() => marker !== undefined && (process.env['NODE_TEST_CONTEXT'] = marker));
  const FILES = {
    a: `import { after } from 'node:test'; process.env.MINE = 'a'; after(() => (globalThis.ended = 'a'));
      test('one', () => {}); describe('two', () => test('later', () => new Promise((done) => setTimeout(done, 50))));`,
    b: "test('after a', () => assert.deepEqual([globalThis.ended, process.env.MINE], ['a', undefined]));",
    c: "test('fails late', async () => { await new Promise((done) => setTimeout(done, 50)); assert.fail(); });",
    d: "throw new Error('does not load');",
    e: '',
    f: "before(() => assert.fail()); test('behind a hook', () => {});",
    g: "test('ends the process', () => new Promise(() => setTimeout(() => process.exit(3), 200)));",
    h: "test('not reached in the batch', () => {});",
  };
  for (const [name, text] of Object.entries(FILES)) write(`test/domain/batch-${name}.test.ts`, text);
  const first = new Map();
  await runFiles(selectTests(findTests(root), 'test', ['test/domain/batch-']), {
    root,
    concurrency: 1,
    limitMs: deadlineMs(30),
    print: () => {},
    onResult: (path, result) => first.has(path) || first.set(path, counts(result)),
  });
  assert.deepEqual([...first.values()], ['2 0 0', '1 0 0', ...Array(5).fill('0 1 0'), '1 0 0']);
});

test('linking finds each kind of import that Node refuses, and no error of types', async () => {
  const project = join(root, 'linked');
  write('linked/source.ts', 'export const there = 1; export type Shape = {};');
  const problemsOf = async (text: string) => {
    write('linked/test/gate.test.ts', text);
    return (await brokenImports(project)).join('\n');
  };
  const fine =
    "import { there, type Shape } from '../source.ts'; import { join as j, sep } from 'node:path';";
  assert.equal(await problemsOf(`${fine} const text: string = there;`), '');
  for (const [text, name] of [
    ["import { gone } from '../source.ts'; gone();", 'gone'],
    ["import { unused } from '../source.ts';", 'unused'],
    ["import { Shape } from '../source.ts';", 'Shape'],
    ["import * as all from '../source.ts'; all.gone();", 'gone'],
    ["import '../source';", '../source'],
    ["await import('../moved.ts');", '../moved.ts'],
    ["import { sep, gone } from 'node:path';", 'gone'],
    ["import 'not-installed';", 'not-installed'],
  ])
    assert.match(await problemsOf(text), new RegExp(`^test/gate.test.ts.*"${name}"`), text);
});

test("the manual has the gate's duration (to update it: npm run docs)", () => {
  assert.ok(readFileSync(TESTING_PAGE, 'utf8').includes(gateDurationSentence()));
});

test('a step prints one line if it succeeds, and its full output if it fails', async () => {
  const printed: string[] = [];
  const print = (text: string): void => void printed.push(text);
  const step = (name: string, script: string) =>
    runStep({ name, command: 'sh', args: ['-c', script], cwd: root, print });
  assert.equal((await step('good', 'echo chatter')).good, true);
  assert.equal((await step('bad', 'echo reason; echo detail >&2; exit 3')).good, false);
  assert.match(printed[0] ?? '', /^ok {3}good {2}\d+ ms$/);
  assert.match(printed[1] ?? '', /^FAIL bad {2}\d+ ms$/);
  assert.match(printed[2] ?? '', /reason\ndetail|detail\nreason/);
  assert.equal(printed.length, 3);
});

test('long output is cut in the middle', () => {
  const text = Array.from({ length: 50 }, (_, at) => `line ${at}`).join('\n');
  assert.equal(truncateMiddle(text, 50), text);
  const cut = truncateMiddle(text, 10).split('\n');
  assert.equal(cut[0], 'line 0');
  assert.equal(cut[5], '... 40 lines left out ...');
  assert.equal(cut.at(-1), 'line 49');
});
