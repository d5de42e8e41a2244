/** Tests the helpers for sampling, request loss, Ginkgo's reports and AWS environment variables. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { assertRequests } from '../request-loss.ts';
import { summarizeReport } from '../zone/ginkgo-report.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-support-'));
after(() => rmSync(folder, { recursive: true }));

/** Runs a script that imports a helper as `helper`, and returns the value of `expression`. */
function evaluate(file: string, helper: string, expression: string, env: NodeJS.ProcessEnv): unknown {
  const from = JSON.stringify(join(import.meta.dirname, '..', helper));
  const script = `import * as helper from ${from};\nconsole.log(JSON.stringify(${expression}));`;
  writeFileSync(join(folder, file), script);
  const options = { env, encoding: 'utf8', stdio: 'pipe' } as const;
  return JSON.parse(execFileSync(process.execPath, [join(folder, file)], options));
}

const requests = (...times: readonly (readonly [sentMs: number, atMs: number])[]) => ({
  sent: 100,
  failed: times.length,
  failures: times.map(([sentMs, atMs]) => ({ error: 'ECONNRESET', sentMs, atMs })),
});
const expected = { minSent: 100, outage: { fromMs: 1_000, untilMs: 2_000, maxFailures: 2 } };

test('failed requests are excused only inside the window and up to the ceiling', () => {
  assertRequests(requests([900, 1_010], [2_000, 7_000]), expected);
  assert.throws(() => assertRequests(requests([900, 990]), expected), /outside the outage/);
  assert.throws(() => assertRequests(requests([2_001, 2_010]), expected), /outside the outage/);
  const three = requests([1_100, 1_200], [1_200, 1_300], [1_300, 1_400]);
  assert.throws(() => assertRequests(three, expected), /3 of 100 requests failed, expected at most 2/);
});

test('without an outage no request may fail, and too few requests fail the assertion', () => {
  assertRequests(requests(), { minSent: 100 });
  assert.throws(() => assertRequests(requests([1, 2]), { minSent: 100 }), /1 of 100 requests failed/);
  assert.throws(() => assertRequests(requests(), { minSent: 101 }), /only 100 requests were sent/);
});

test('a sample depends only on the seed, keeps the order, and includes everything in an exhaustive run', () => {
  const draw = (env: NodeJS.ProcessEnv) =>
    evaluate('draw.ts', 'sampling.ts', "helper.sample('rows', [...Array(20).keys()], 5)", env) as number[];
  const first = draw({ ZONEWRIGHT_SEED: '1' });
  assert.equal(new Set(first).size, 5);
  assert.deepEqual(
    first,
    first.toSorted((a, b) => a - b),
  );
  assert.deepEqual(draw({ ZONEWRIGHT_SEED: '1' }), first);
  assert.notDeepEqual(draw({ ZONEWRIGHT_SEED: '2' }), first);
  assert.equal(draw({ ZONEWRIGHT_SEED: '1', ZONEWRIGHT_EXHAUSTIVE: '1' }).length, 20);
});

test("a test file loses the caller's AWS variables, and its child processes keep theirs", () => {
  const seenBy = (file: string) =>
    evaluate(file, 'aws-environment.ts', 'Object.keys(process.env).filter((name) => /^AWS_/.test(name))', {
      AWS_PROFILE: 'production',
    });
  assert.deepEqual(seenBy('some.test.ts'), ['AWS_EC2_METADATA_DISABLED']);
  assert.deepEqual(seenBy('child.ts'), ['AWS_PROFILE']);
});

test("a failed setup and failed, skipped or missing specs are problems in Ginkgo's report", () => {
  const spec = (LeafNodeText: string, State: string, Message = '') => ({
    ContainerHierarchyTexts: ['DNS'],
    LeafNodeType: 'It',
    LeafNodeText,
    State,
    Failure: { Message },
  });
  const SpecReports = [
    { ...spec('', 'failed', 'no nodes'), ContainerHierarchyTexts: null, LeafNodeType: 'BeforeSuite' },
    spec('a', 'passed'),
    spec('b', 'timedout', 'no answer'),
    spec('c', 'skipped', 'needs 3 nodes'),
    spec('not selected', 'skipped'),
  ];
  const report = { SpecReports, SpecialSuiteFailureReasons: null };
  assert.deepEqual(summarizeReport(report, ['DNS a', 'DNS b', 'DNS c', 'DNS d']), {
    counts: '4 specs: 1 passed, 1 failed, 2 did not run',
    problems: [
      'failed: BeforeSuite\n  no nodes',
      'timedout: DNS b\n  no answer',
      'did not run: DNS c\n  needs 3 nodes',
      'did not run: DNS d',
    ],
  });
});
