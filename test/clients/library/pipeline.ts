/** Runs programs that import the library from this checkout's source. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { CliResult } from '../cli/cli.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** Runs Node until it exits by itself. The code is -1 if it had to be killed. */
export function runNode(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  timeout = 120_000,
): Promise<CliResult> {
  const options = { cwd: ROOT, env: { ...process.env, ...env }, timeout };
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      ['--conditions=zonewright-source', ...args],
      options,
      (error, stdout, stderr) => {
        const code = error === null ? 0 : typeof error.code === 'number' ? error.code : -1;
        resolve({ code, stdout, stderr });
      },
    );
  });
}

export const runPipeline = (
  args: readonly string[],
  env?: Readonly<Record<string, string>>,
): Promise<CliResult> => runNode(['examples/pipeline.ts', ...args], env, 300_000);
