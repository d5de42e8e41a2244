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
  /** Called as each file finishes. */
  readonly onResult?: (path: string, result: FileResult) => void;
}

/** Runs every file and returns the totals. Failures are printed in full as they occur. */
export async function runFiles(files: readonly TestFile[], options: RunOptions): Promise<Totals> {
  const waiting = [...files];
  let totals = ZERO_TOTALS;
  const takeNext = async (): Promise<void> => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      if (options.mayStart?.(file) === false) continue;
      const seed = options.seedOf?.(file.path);
      const result = await runFile(absolute(options.root, file), options.limitMs, options.onTest, seed);
      totals = addTotals(totals, result);
      options.onResult?.(file.path, result);
      options.print(fileLine(file.path, result));
      if (result.failed > 0) options.print(failureLines(file.path, result));
      if (result.failed > 0 && seed) options.print(`To repeat it: npm test -- ${file.path} --seed ${seed}`);
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, takeNext));
  return totals;
}
