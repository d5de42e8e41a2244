/** Runs the command line in this process: what it says and how it ends, without the cost of a start. */
import { buildProgram } from '../../clients/cli/program.ts';
import { runCommand } from '../../clients/cli/run.ts';
import type { Document } from '../../clients/terminal/documents.ts';
import '../aws-environment.ts';
import type { CliResult } from './cli.ts';

export interface Ran extends CliResult {
  /** What `--json` would print. */
  readonly document: Document | undefined;
}

/** `zonewright <args>`. What it finds out from the environment is that of this process. */
export async function ran(...args: readonly string[]): Promise<Ran> {
  let document: Document | undefined;
  const said = { stdout: '', stderr: '' };
  const json = args.includes('--json');
  const output = {
    json,
    result: (result: Document, text: string) => {
      document = result;
      said.stdout += lineOf(json ? JSON.stringify(result, null, 2) : text);
    },
    line: (text: string) => {
      said.stdout += lineOf(text);
    },
    progress: (line: string) => {
      said.stderr += lineOf(line);
    },
  };
  const code = await runCommand(buildProgram(), args, output);
  return { code, ...said, document };
}

const lineOf = (text: string): string => (text === '' ? '' : `${text.trimEnd()}\n`);

/**
 * The same for a person with this environment, which this process has from then on: at one time, a file's commands are
 * of one person. What `--follow` shows on the way is not heard here.
 */
export function ranAs(env: Readonly<Record<string, string>>, ...args: readonly string[]): Promise<Ran> {
  Object.assign(process.env, env);
  return ran(...args);
}
