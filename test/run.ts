/**
 * The runner behind `npm test` and `npm run gate`. docs/develop/testing.md describes its options.
 *
 * Tests read their seed (see `sampling.ts`), `ZONEWRIGHT_EXHAUSTIVE=1` (do not sample) and `ZONEWRIGHT_SANDBOX_HOME` (the
 * sandbox that they share).
 */
import { availableParallelism } from 'node:os';
import { dirname, relative } from 'node:path';
import { resetAwsEnvironment } from './aws-environment.ts';
import { readCheckout } from './runner/artifacts.ts';
import { SMALL_SANDBOX_FILES } from './runner/batches.ts';
import { provideCliBundle } from './runner/cli-bundle.ts';
import { findTests, STAGES, type TestFile } from './runner/files.ts';
import { parseOptions, type Options } from './runner/options.ts';
import { addTotals, formatTotals, ZERO_TOTALS, planLines, stepLine, summaryLines } from './runner/report.ts';
import { obtainTools, skippedWithoutRoot } from './runner/requirements.ts';
import { runFiles } from './runner/run-files.ts';
import { minutesOf, shardOf } from './runner/schedule.ts';
import { withSharedSandbox } from './runner/shared-sandbox.ts';
import { isQuick, leftOutLines, selectTests } from './runner/suites.ts';
import { TestRun } from './runner/test-run.ts';
import { filesWithoutPass, GATE_PASSES } from './runner/gate-passes.ts';
import { SLOWNESS } from './waiting.ts';

const MINUTE = 60_000;
/** One more than there are processors, because many unit tests wait for timers. Each can take a gigabyte of memory. */
const PARALLEL_UNIT_TESTS = Math.min(availableParallelism() + 1, 8);
const FAILURE = { passed: 0, failed: 1, skipped: 0 };
const root = dirname(import.meta.dirname);
const isRoot = process.getuid?.() === 0;
const print = (text: string): void => console.log(text);

async function main(options: Options): Promise<number> {
  const { suite, filters, shard } = options;
  const inSuite = selectTests(findTests(root), suite, filters);
  const selected = options.changed ? filesWithoutPass(root, inSuite) : inSuite;
  if (inSuite.length > 0 && selected.length === 0) {
    print(`Every file has a pass that still counts\n${formatTotals(ZERO_TOTALS)}`);
    return 0;
  }
  const files = shardOf(selected, shard.index, shard.count);
  if (files.length === 0) {
    print(`No test matches ${JSON.stringify(filters)}\n${formatTotals(ZERO_TOTALS)}`);
    return 1;
  }
  const run = new TestRun(root, options, files);
  if (options.resume)
    print(`resuming the run of ${run.record.startedAt}: ${run.results.size} files have passed`);
  if (options.plan) return printPlan(run, options);

  process.env['ZONEWRIGHT_SEED'] = run.record.seed;
  if (suite === 'exhaustive') process.env['ZONEWRIGHT_EXHAUSTIVE'] = '1';
  resetAwsEnvironment();
  print(`seed ${run.record.seed}${suite === 'exhaustive' ? ', exhaustive: nothing is sampled' : ''}`);
  run.skip(isRoot ? new Map() : skippedWithoutRoot(run.pending()));
  const batches = run.batches();
  const chosen = batches.flatMap((batch) => batch.files);
  const withTools = chosen.filter((file) => !isQuick(file));
  // The quick files need no tool, so they run while the tools are downloaded.
  const [hasTools] = await Promise.all([
    withTools.length === 0 || toolchainStep(run, withTools),
    runStages(run, chosen.filter(isQuick), options),
  ]);
  if (!hasTools) {
    print(formatTotals(FAILURE));
    return 1;
  }
  if (withTools.length > 0) await provideCliBundle(root);
  for (const batch of batches) {
    if (batch.reason !== undefined) print(`\n${batch.files.length} files ${batch.reason}`);
    await runStages(run, batch.files, options);
  }
  return finish(run, options);
}

function printPlan(run: TestRun, { suite }: Options): number {
  const batches = run.batches();
  for (const { reason, files } of batches)
    print([...(reason ? [`\nFiles ${reason}:`] : []), ...planLines(files, PARALLEL_UNIT_TESTS)].join('\n'));
  printLeftOut(run.pending().filter((file) => !batches.some(({ files }) => files.includes(file))));
  if (suite === 'exhaustive')
    print('The estimates are for sampled runs. An exhaustive run takes several times as long.');
  return 0;
}

function printLeftOut(files: readonly TestFile[]): void {
  if (files.length === 0) return;
  const minutes = Math.ceil(files.reduce((sum, file) => sum + minutesOf(file), 0));
  print(`\nThe budget leaves out ${files.length} files, about ${minutes} minutes; --resume runs them:`);
  for (const { path } of files) print(`  ${path}`);
}

function finish(run: TestRun, { suite, filters }: Options): number {
  run.finish();
  let totals = [...run.results.values()].reduce(addTotals, ZERO_TOTALS);
  printLeftOut(run.pending());
  print(summaryLines(run.results).join('\n'));
  if (suite === 'test' && filters.length === 0) print(leftOutLines(findTests(root), isRoot).join('\n'));
  const { commit, earlierCommits = [], seed } = run.record;
  const isGate = suite === 'gate' || suite === 'core';
  if (run.record.hasUncommittedChanges && isGate)
    print(`${GATE_PASSES} records nothing, because the checkout has uncommitted changes`);
  if (earlierCommits.length > 0) print(`Some files passed on earlier commits: ${earlierCommits.join(', ')}`);
  if ((isGate || suite === 'exhaustive') && filters.length === 0 && readCheckout(root).commit !== commit) {
    print(`FAIL the gate must run on one commit, but the checkout has moved from ${commit}`);
    totals = addTotals(totals, FAILURE);
  }
  print(
    `seed ${seed}, ${(performance.now() / MINUTE).toFixed(1)} minutes, results in ${relative(root, run.resultsFile)}`,
  );
  print(formatTotals(totals));
  return totals.failed > 0 || totals.passed === 0 ? 1 : 0;
}

async function toolchainStep(run: TestRun, files: readonly TestFile[]): Promise<boolean> {
  const began = performance.now();
  try {
    run.skip(await obtainTools(root, files, { isRoot, print }));
  } catch (error) {
    print(stepLine(false, 'toolchain', performance.now() - began));
    print(error instanceof Error ? error.message : String(error));
    return false;
  }
  print(stepLine(true, 'toolchain', performance.now() - began));
  return true;
}

async function runStages(
  run: TestRun,
  files: readonly TestFile[],
  { suite, budget }: Options,
): Promise<void> {
  const inStage = (stage: string) =>
    files.filter((file) => file.stage === stage && !run.results.has(file.path));
  const isExhaustive = suite === 'exhaustive';
  const common = {
    root,
    print,
    onResult: run.add,
    seedOf: run.seedOf,
    mayStart: (file: TestFile) => performance.now() / MINUTE + minutesOf(file) <= budget,
  };
  // These files share the processors, so their deadlines are longer.
  process.env['ZONEWRIGHT_TEST_SLOWNESS'] = String(2 * SLOWNESS);
  const smallSandboxFiles = inStage('sandbox').filter(({ path }) => SMALL_SANDBOX_FILES.test(path));
  const parallelFiles = [...smallSandboxFiles, ...inStage('unit')];
  const longestMinutes = Math.max(0, ...parallelFiles.map(({ gateMinutes = 0 }) => gateMinutes));
  await runFiles(parallelFiles, {
    ...common,
    concurrency: PARALLEL_UNIT_TESTS,
    limitMs: (isExhaustive ? 60 : Math.max(10, 3 * longestMinutes)) * MINUTE,
  });
  process.env['ZONEWRIGHT_TEST_SLOWNESS'] = String(SLOWNESS);
  await withSharedSandbox(root, print, async (takeDown) => {
    for (const stage of STAGES.filter((one) => one !== 'unit')) {
      for (const file of inStage(stage)) {
        await runFiles([file], {
          ...common,
          concurrency: 1,
          limitMs: (isExhaustive ? 480 : Math.max(40, 2 * minutesOf(file))) * MINUTE,
          onTest: file.gateMinutes === undefined ? undefined : print,
          // A failed file may leave a broken zone behind, which would fail the following files too.
          afterFailure: takeDown,
        });
        if (stage === 'alone') await takeDown();
      }
      await takeDown();
    }
  });
}

try {
  process.exit(await main(parseOptions(process.argv.slice(2))));
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : String(error)}`);
  process.exit(2);
}
