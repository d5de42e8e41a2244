/** Runs many test files, a few at a time, and prints a line for each as it ends. */
import { absolute } from './files.ts';
import type { TestFile } from './files.ts';
import { addTotals, failureLines, fileLine, ZERO_TOTALS } from './report.ts';
import type { Totals } from './report.ts';
import { runFile, runBatch } from './run-file.ts';
import type { FileResult } from './run-file.ts';
import { batchesOf } from './batches.ts';

export interface RunOptions {
  readonly root: string;
  /** Files that run at the same time. */
  readonly concurrency: number;
  /** A file in which no test finishes for this long is stopped, and counts as failed. */
  readonly limitMs: number;
  readonly print: (text: string) => void;
  /** Called as each test finishes, to show progress in gate files, which take many minutes. */
  readonly onTest?: ((line: string) => void) | undefined;
  readonly seedOf?: (path: string) => string;
  /** A file for which this returns false is passed over. */
  readonly mayStart?: (file: TestFile) => boolean;
  /** Cleans up after a failed attempt. */
  readonly afterFailure?: () => Promise<void>;
  /** Called as each file finishes, and again if it is repeated. */
  readonly onResult?: (path: string, result: FileResult, seed?: string) => void;
}

/**
 * Runs every file, then repeats each failed file once, alone and with the same seed. Returns the totals of each file's
 * last attempt. Failures are printed in full as they occur.
 */
export async function runFiles(files: readonly TestFile[], options: RunOptions): Promise<Totals> {
  const waiting = batchesOf(options.root, files);
  const results = new Map<TestFile, { result: FileResult; seed?: string }>();
  const mayStart = (file: TestFile) => options.mayStart?.(file) !== false;
  const alone = (file: TestFile, seed?: string) =>
    runFile(absolute(options.root, file), options.limitMs, options.onTest, seed);
  const takeNext = async (): Promise<void> => {
    for (let batch = waiting.shift(); batch !== undefined; batch = waiting.shift()) {
      const started = batch.files.filter(mayStart);
      if (started.length === 0) continue;
      const seed = options.seedOf?.(started[0].path);
      const paths = started.map((file) => absolute(options.root, file));
      const reached =
        paths.length > 1 ? await runBatch({ paths, fixture: batch.fixture }, options.limitMs, seed) : [];
      for (const [at, file] of started.entries()) {
        results.set(file, { result: reached[at] ?? (await alone(file, seed)), seed });
        await report(file, results.get(file), options);
      }
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, takeNext));
  for (const [file, { result: first, seed }] of results) {
    if (first.failed === 0 || !mayStart(file)) continue;
    options.print(`Repeating ${file.path} alone`);
    const second = await alone(file, seed);
    results.set(file, {
      result: second.failed > 0 ? second : { ...second, firstFailures: first.failures },
      seed,
    });
    await report(file, results.get(file), options);
  }
  return [...results.values()].map(({ result }) => result).reduce(addTotals, ZERO_TOTALS);
}

async function report({ path }: TestFile, { result, seed }, options: RunOptions): Promise<void> {
  options.onResult?.(path, result, seed);
  options.print(fileLine(path, result));
  if (result.failed === 0) return;
  options.print(failureLines(path, result));
  if (seed) options.print(`To repeat it: npm test -- ${path} --seed ${seed}`);
  await options.afterFailure?.();
}
