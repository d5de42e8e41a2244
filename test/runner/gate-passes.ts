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

/**
 * Returns why the gate does not allow a release, if it does not. Each file must have passed at or after the release candidate.
 *
 * @param commits those of the previous release and of the candidate
 */
export function gateProblem(
  root: string,
  { previous, candidate }: { readonly previous: string; readonly candidate?: string },
  files: readonly TestFile[],
): string | undefined {
  if (!commitsAfter(root, previous).includes(candidate))
    return `RELEASE_CANDIDATE in test/releases/commits.ts is ${JSON.stringify(candidate)}; expected the full id of a commit after the previous release`;
  const [passes, counted] = [readGatePasses(root), [candidate, ...commitsAfter(root, candidate)]];
  const untested = files.map(({ path }) => path).filter((path) => !counted.includes(passes[path]));
  if (untested.length === 0) return undefined;
  const headline = `${untested.length} gate files have not passed since the release candidate; run them with "npm run gate":`;
  return [headline, ...untested].join('\n  ');
}
