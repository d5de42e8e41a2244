/** Runs the files of the decision tables again with other settings, each in a process of its own. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const TABLE_FILES = readdirSync(import.meta.dirname).filter(
  (name) =>
    name.endsWith('.test.ts') &&
    readFileSync(join(import.meta.dirname, name), 'utf8').includes('decisionTable('),
);

/** Returns the file's report, or fails with the lines of its failed tests. @param selection Node's flag that selects tests */
export async function runTableFile(
  name: string,
  selection: string,
  variables: Record<string, string>,
): Promise<string> {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ...variables };
  const seed = process.argv.filter((arg) => arg.startsWith('--seed='));
  const args = [selection, '--test-reporter=spec', join(import.meta.dirname, name), ...seed];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env, maxBuffer: Infinity }).catch(
    (failure) => assert.fail(failure.stdout.replaceAll(/^ *✔.*\n/gm, '') + failure.stderr),
  );
  return stdout;
}
