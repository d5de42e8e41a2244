/**
 * The runner behind `npm test` and `npm run gate`. docs/testing.md describes its options.
 *
 * Tests read `ZONEWRIGHT_SEED` (what to sample), `ZONEWRIGHT_EXHAUSTIVE=1` (do not sample) and
 * `ZONEWRIGHT_SANDBOX_HOME` (the sandbox that they share).
 */
import { availableParallelism } from 'node:os';
import { dirname, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { resetAwsEnvironment } from './aws-environment.ts';
import { artifactPath, readCheckout, writeResults, type RunRecord } from './runner/artifacts.ts';
import { findTests, selectTests, STAGES, type Suite, type TestFile } from './runner/files.ts';
import { addTotals, formatTotals, ZERO_TOTALS, planLines, stepLine, summaryLines } from './runner/report.ts';
import { obtainTools, skippedWithoutRoot } from './runner/requirements.ts';
import { skippedFile, type FileResult } from './runner/run-file.ts';
import { runFiles } from './runner/run-files.ts';
import { withSharedSandbox } from './runner/shared-sandbox.ts';

const MINUTE = 60_000;
/** One more than there are processors, because many unit tests wait for timers. */
const PARALLEL_UNIT_TESTS = availableParallelism() + 1;
const FAILURE = { passed: 0, failed: 1, skipped: 0 };
const root = dirname(import.meta.dirname);
const print = (text: string): void => console.log(text);

async function main(): Promise<number> {
  const { values, positionals: filters } = parseArgs({
    options: {
      gate: { type: 'boolean', default: false },
      exhaustive: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      plan: { type: 'boolean', default: false },
      seed: { type: 'string' },
    },
    allowPositionals: true,
  });
  const suite: Suite = values.exhaustive ? 'exhaustive' : values.gate ? 'gate' : values.all ? 'all' : 'test';
  const files = selectTests(findTests(root), suite, filters);
  if (files.length === 0) {
    print(`No test matches ${JSON.stringify(filters)}\n${formatTotals(ZERO_TOTALS)}`);
    return 1;
  }
  if (values.plan) {
    print(planLines(files, PARALLEL_UNIT_TESTS).join('\n'));
    if (suite === 'exhaustive')
      print('The estimates are for sampled runs. An exhaustive run takes several times as long.');
    return 0;
  }

  const seed = values.seed ?? process.env['ZONEWRIGHT_SEED'] ?? String(Math.floor(Math.random() * 2 ** 31));
  process.env['ZONEWRIGHT_SEED'] = seed;
  if (suite === 'exhaustive') process.env['ZONEWRIGHT_EXHAUSTIVE'] = '1';
  resetAwsEnvironment();
  print(`seed ${seed}${suite === 'exhaustive' ? ', exhaustive: nothing is sampled' : ''}`);

  const isGate = suite === 'gate' || suite === 'exhaustive';
  const resultsFile = artifactPath(isGate ? 'gate.json' : 'test.json');
  const startedAt = new Date().toISOString();
  const run: RunRecord = { suite, seed, filters, ...readCheckout(root), startedAt, finishedAt: null };
  const results = new Map<string, FileResult>();
  const onResult = (path: string, result: FileResult): void => {
    results.set(path, result);
    writeResults(resultsFile, run, results);
  };
  writeResults(resultsFile, run, results);

  const isRoot = process.getuid?.() === 0;
  if (!isRoot)
    for (const [path, reason] of await skippedWithoutRoot(root, files)) onResult(path, skippedFile(reason));
  const runnable = files.filter(({ path }) => !results.has(path));
  if (!(await toolchainStep(runnable, isRoot))) {
    print(formatTotals(FAILURE));
    return 1;
  }
  await runStages(runnable, suite, onResult);

  writeResults(resultsFile, { ...run, finishedAt: new Date().toISOString() }, results);
  let totals = [...results.values()].reduce(addTotals, ZERO_TOTALS);
  print(summaryLines(results).join('\n'));
  if (isGate && filters.length === 0 && readCheckout(root).commit !== run.commit) {
    print(`FAIL the gate must run on one commit, but the checkout has moved from ${run.commit}`);
    totals = addTotals(totals, FAILURE);
  }
  const minutes = ((Date.now() - Date.parse(startedAt)) / MINUTE).toFixed(1);
  print(`seed ${seed}, ${minutes} minutes, results in ${relative(root, resultsFile)}`);
  print(formatTotals(totals));
  return totals.failed > 0 || totals.passed === 0 ? 1 : 0;
}

async function toolchainStep(files: readonly TestFile[], isRoot: boolean): Promise<boolean> {
  const began = performance.now();
  try {
    await obtainTools(root, files, { isRoot, print });
  } catch (error) {
    print(stepLine(false, 'toolchain', performance.now() - began));
    print(error instanceof Error ? error.message : String(error));
    return false;
  }
  print(stepLine(true, 'toolchain', performance.now() - began));
  return true;
}

async function runStages(
  files: readonly TestFile[],
  suite: Suite,
  onResult: (path: string, result: FileResult) => void,
): Promise<void> {
  const inStage = (stage: string) => files.filter((file) => file.stage === stage);
  const isExhaustive = suite === 'exhaustive';
  const common = { root, print, onResult };
  await runFiles(inStage('unit'), {
    ...common,
    concurrency: PARALLEL_UNIT_TESTS,
    limitMs: (isExhaustive ? 60 : 10) * MINUTE,
  });
  await withSharedSandbox(root, print, async (takeDown) => {
    for (const stage of STAGES.filter((one) => one !== 'unit')) {
      for (const file of inStage(stage)) {
        const { failed } = await runFiles([file], {
          ...common,
          concurrency: 1,
          limitMs: (isExhaustive ? 480 : 40) * MINUTE,
          onTest: file.gateMinutes === undefined ? undefined : print,
        });
        // A failed file may leave a broken zone behind, which would fail the following files too.
        if (failed > 0 || stage === 'alone') await takeDown();
      }
      await takeDown();
    }
  });
}

process.exit(await main());
