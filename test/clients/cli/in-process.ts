/** Runs the CLI inside the test process, which avoids the cost of starting Node. */
import { buildProgram } from '../../../clients/cli/program.ts';
import { runCommand } from '../../../clients/cli/run.ts';
import type { Document } from '../../../clients/terminal/documents.ts';
import '../../aws-environment.ts';
import type { CliResult } from './cli.ts';

export interface InProcessResult extends CliResult {
  /** What `--json` would print. */
  readonly document: Document | undefined;
}

/** Runs `zonewright <args>` with this process's environment variables. */
export async function runInProcess(...args: readonly string[]): Promise<InProcessResult> {
  let document: Document | undefined;
  const streams = { stdout: '', stderr: '' };
  const json = args.includes('--json');
  const output = {
    json,
    result: (result: Document, text: string) => {
      document = result;
      streams.stdout += lineOf(json ? JSON.stringify(result, null, 2) : text);
    },
    line: (text: string) => {
      streams.stdout += lineOf(text);
    },
    progress: (line: string) => {
      streams.stderr += lineOf(line);
    },
  };
  const code = await runCommand(buildProgram(), args, output);
  return { code, ...streams, document };
}

const lineOf = (text: string): string => (text === '' ? '' : `${text.trimEnd()}\n`);

/**
 * Like `ran`, but first merges `env` into `process.env` and does not restore it, so calls with different environments
 * must not overlap. The live output of `--follow` is not captured.
 */
export function runWithEnv(
  env: Readonly<Record<string, string>>,
  ...args: readonly string[]
): Promise<InProcessResult> {
  Object.assign(process.env, env);
  return runInProcess(...args);
}
