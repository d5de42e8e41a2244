/** `test/gate-passes.json`, which is committed: for each gate file, the commit at which it last passed, or null. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestFile } from './files.ts';
import { changedSince, timeOfCommit } from './git.ts';
import { inputsOf } from './inputs.ts';
import type { FileResult } from './run-file.ts';
import { isCore } from './suites.ts';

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

/** These files record a release, so they change after its tests have run. */
const isRecordOfRelease = (path: string): boolean =>
  path === GATE_PASSES || path === 'CHANGELOG.md' || path.startsWith('docs/releases/');

/**
 * The gate files that have no pass which counts for the working tree. The pass of a core file counts until anything
 * changes, and the pass of another file until its inputs change.
 */
export function filesWithoutPass(root: string, files: readonly TestFile[]): TestFile[] {
  const passes = readGatePasses(root);
  const knownCommits = [...new Set(Object.values(passes))].filter((one) => one && timeOfCommit(root, one));
  const changes = new Map(knownCommits.map((commit) => [commit, changedSince(root, commit)]));
  return files.filter((file) => {
    const changed = changes.get(passes[file.path]);
    if (changed === undefined) return true;
    if (isCore(file)) return ![...changed].every(isRecordOfRelease);
    return inputsOf(root, file.path).some((input) => changed.has(input));
  });
}

/** Returns why the gate does not allow a release, if it does not. */
export function gateProblem(root: string, files: readonly TestFile[]): string | undefined {
  const untested = filesWithoutPass(root, files).map(({ path }) => path);
  if (untested.length === 0) return undefined;
  const headline = `${untested.length} gate files have not passed on today's code; run them with "npm run gate -- --changed":`;
  return [headline, ...untested].join('\n  ');
}
