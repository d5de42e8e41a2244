/** Writes the result files of a test run to `test-results/`, which Git ignores. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FileResult } from './run-file.ts';
import { GATE_PASSES } from './gate-passes.ts';
import { changedSince, headCommit } from './git.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The path of a file in `test-results/`. Creates the folder. */
export function artifactPath(name: string, root = ROOT): string {
  const folder = join(root, 'test-results');
  mkdirSync(folder, { recursive: true });
  return join(folder, name);
}

export interface Checkout {
  /** Null outside a git repository. */
  readonly commit: string | null;
  readonly hasUncommittedChanges: boolean;
}

export function readCheckout(root: string): Checkout {
  const changed = changedSince(root, 'HEAD');
  // The runner itself writes this file.
  changed.delete(GATE_PASSES);
  return { commit: headCommit(root) ?? null, hasUncommittedChanges: changed.size > 0 };
}

export interface RunRecord extends Checkout {
  readonly suite: string;
  readonly seed: string;
  /** The file name filters that the run was limited to. */
  readonly filters: readonly string[];
  readonly startedAt: string;
  /** Null if the run is in progress or was interrupted. */
  readonly finishedAt: string | null;
  /** The other commits on which files of a resumed run passed. */
  readonly earlierCommits?: readonly string[];
  /** The files that did not fit into the budget. */
  readonly leftOut?: readonly string[];
}

export function writeResults(path: string, run: RunRecord, results: ReadonlyMap<string, FileResult>): void {
  const files = [...results].map(
    ([file, { passed, failed, skipped, ms, failures, skips, firstFailures }]) => ({
      file,
      result: failed > 0 ? 'failed' : firstFailures ? 'flaky' : passed > 0 ? 'passed' : 'skipped',
      seconds: Math.round(ms / 100) / 10,
      passed,
      failed,
      skipped,
      failures: (firstFailures ?? failures).map(({ name }) => name),
      skips,
    }),
  );
  writeFileSync(path, `${JSON.stringify({ ...run, files }, undefined, 2)}\n`);
}
