/** `test/gate-passes.json`, which is committed: for each gate file, the commit at which it last passed, or null. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestFile } from './files.ts';
import { commitsAfter } from './git.ts';
import type { FileResult } from './run-file.ts';

export const GATE_PASSES = 'test/gate-passes.json';

export function readGatePasses(root: string): Readonly<Record<string, string | null>> {
  const path = join(root, GATE_PASSES);
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {};
}

/** A failure withdraws an earlier pass. A run that skipped tests because it lacked root or a tool changes nothing. */
export function noteGateResult(root: string, file: string, commit: string, result: FileResult): void {
  const isIncomplete = result.passed === 0 || result.skips.some(({ reason }) => reason.startsWith('needs '));
  if (result.failed === 0 && isIncomplete) return;
  const passes = { ...readGatePasses(root), [file]: result.failed > 0 ? null : commit };
  const sorted = Object.entries(passes).toSorted(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(join(root, GATE_PASSES), `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`);
}

/** The files that have not passed on any commit after `commit`. */
export function notPassedSince(root: string, commit: string, files: readonly TestFile[]): string[] {
  const [passes, later] = [readGatePasses(root), commitsAfter(root, commit)];
  return files.map(({ path }) => path).filter((path) => !later.includes(passes[path]));
}
