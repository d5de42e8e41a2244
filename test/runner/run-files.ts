/** Runs many test files, a few at a time, and prints a line for each as it ends. */
import { absolute } from './files.ts';
import type { TestFile } from './files.ts';
import { addTotals, failureLines, fileLine, ZERO_TOTALS } from './report.ts';
import type { Totals } from './report.ts';
import { runFile } from './run-file.ts';
import type { FileResult } from './run-file.ts';

export interface RunOptions {
  readonly root: string;
  /** Files that run at the same time. */
  readonly concurrency: number;
  /** A file that takes longer is stopped and counts as failed. */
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
  readonly onResult?: (path: string, result: FileResult) => void;
}

/**
 * Runs every file, then repeats each failed file once, alone and with the same seed. Returns the totals of each file's
 * last attempt. Failures are printed in full as they occur.
 */
export async function runFiles(files: readonly TestFile[], options: RunOptions): Promise<Totals> {
  const waiting = [...files];
  const results = new Map<TestFile, FileResult>();
  const takeNext = async (): Promise<void> => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift())
      if (options.mayStart?.(file) !== false) results.set(file, await attempt(file, options));
  };
  await Promise.all(Array.from({ length: options.concurrency }, takeNext));
  for (const [file, first] of results) {
    if (first.failed === 0 || options.mayStart?.(file) === false) continue;
    options.print(`Repeating ${file.path} alone`);
    results.set(file, await attempt(file, options, first));
  }
  return [...results.values()].reduce(addTotals, ZERO_TOTALS);
}

async function attempt(file: TestFile, options: RunOptions, first?: FileResult): Promise<FileResult> {
  const seed = options.seedOf?.(file.path);
  const own = await runFile(absolute(options.root, file), options.limitMs, options.onTest, seed);
  const result = first && own.failed === 0 ? { ...own, firstFailures: first.failures } : own;
  options.onResult?.(file.path, result);
  options.print(fileLine(file.path, result));
  if (result.failed > 0) {
    options.print(failureLines(file.path, result));
    if (seed) options.print(`To repeat it: npm test -- ${file.path} --seed ${seed}`);
    await options.afterFailure?.();
  }
  return result;
}
