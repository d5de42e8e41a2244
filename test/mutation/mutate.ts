/**
 * Runs the tests against each mutant in this process, and reports the mutants that survive. It never writes to the checkout.
 * A mutant also counts as killed if its module throws while it loads, or if a test takes two seconds plus 20 times its usual time.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type CollectedTest, failureOf, testsOf } from './collected-tests.ts';
import { loadCopy, makeReplaceable, useCopy } from './modules.ts';
import { type Mutant, type ParsedModule, withCoverage, withEdit } from './mutants.ts';
import { readTarget, type Target } from './target.ts';

interface Result extends Mutant {
  readonly outcome: 'killed' | 'timed out' | 'survived' | 'not reached';
}

async function assertPasses(test: CollectedTest): Promise<void> {
  const failure = await failureOf(test);
  if (failure) throw new Error(`The test "${test.name}" fails without a mutant`, { cause: failure.error });
}

/** Returns the tests that evaluate each mutant, fastest first. Any test may use what the module computes as it loads. */
async function coveringTests(url: string, { code, mutants }: ParsedModule, tests: readonly CollectedTest[]) {
  const copy = await loadCopy(url, withCoverage(code, mutants));
  const reached = copy.reachedMutants as Set<number>;
  const atLoad = new Set(reached);
  await useCopy(url, copy);
  const runs = [];
  for (const test of tests) {
    reached.clear();
    const start = performance.now();
    await assertPasses(test);
    const ms = performance.now() - start;
    const timeoutMs = Math.ceil(2_000 + 20 * ms);
    runs.push({ test: { ...test, timeoutMs }, ms, reached: new Set([...atLoad, ...reached]) });
  }
  runs.sort((a, b) => a.ms - b.ms);
  return mutants.map((_, index) => runs.filter((run) => run.reached.has(index)).map(({ test }) => test));
}

async function tryMutant(url: string, code: string, tests: readonly CollectedTest[], unchanged) {
  if (tests.length === 0) return 'not reached';
  try {
    await useCopy(url, await loadCopy(url, code));
  } catch (error) {
    if (error instanceof SyntaxError) throw error;
    return 'killed';
  }
  for (const test of tests) {
    const failure = await failureOf(test);
    if (failure === undefined) continue;
    // A test that cannot be repeated would otherwise seem to kill every mutant.
    await useCopy(url, unchanged);
    await assertPasses(test);
    return failure.isTimeout ? 'timed out' : 'killed';
  }
  return 'survived';
}

async function tryMutants(url: string, parsed: ParsedModule, tests: readonly CollectedTest[]) {
  const covering = await coveringTests(url, parsed, tests);
  const unchanged = await loadCopy(url, parsed.code);
  const results: Result[] = [];
  for (const [index, mutant] of parsed.mutants.entries()) {
    const outcome = await tryMutant(url, withEdit(parsed.code, mutant.edit), covering[index], unchanged);
    results.push({ ...mutant, outcome });
  }
  await useCopy(url);
  return results;
}

function report({ file, reasons = {} }: Target, results: readonly Result[], seconds: number) {
  const alive = results.filter(({ outcome }) => outcome === 'survived' || outcome === 'not reached');
  const unexplained = alive.filter(({ name }) => !reasons[name]);
  const timedOut = results.filter(({ outcome }) => outcome === 'timed out');
  const stale = Object.keys(reasons).filter((name) => !alive.some((one) => one.name === name));
  const killed = results.length - alive.length;
  console.log(`${file}: ${killed} of ${results.length} killed (${seconds.toFixed(1)} s)`);
  for (const { line, outcome, name } of [...timedOut, ...unexplained])
    console.log(`  line ${line}, ${outcome}: ${name}`);
  for (const name of stale) console.log(`  stale reason, as the mutant is killed or gone: ${name}`);
  return {
    files: 1,
    mutants: results.length,
    killed,
    'survived with a reason': alive.length - unexplained.length,
    'survived without a reason': unexplained.length,
    'stale reasons': stale.length,
  };
}

/** Returns true if exactly the mutants with a stated reason survive. A process can call it once. */
export async function mutate(root: string, targets: readonly Target[]): Promise<boolean> {
  const urlOf = (path: string): string => pathToFileURL(join(root, path)).href;
  const modules = new Map(targets.map((target) => [target, readTarget(root, target)]));
  for (const [{ file }, { exports }] of modules) makeReplaceable(urlOf(file), exports);
  const totals: Record<string, number> = {};
  for (const [target, parsed] of modules) {
    const start = process.uptime();
    const tests: CollectedTest[] = [];
    for (const name of target.tests) tests.push(...(await testsOf(urlOf(`test/${name}.test.ts`))));
    const results = await tryMutants(urlOf(target.file), parsed, tests);
    for (const [label, count] of Object.entries(report(target, results, process.uptime() - start)))
      totals[label] = (totals[label] ?? 0) + count;
  }
  const counts = Object.entries(totals).map(([label, count]) => `${count} ${label}`);
  console.log(`${counts.join(', ')} (${Math.round(process.uptime())} s)`);
  return totals['survived without a reason'] + totals['stale reasons'] === 0;
}
