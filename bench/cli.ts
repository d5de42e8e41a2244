/** Runs the CLI in a child process, and timestamps each line of its progress output. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const ROOT = join(import.meta.dirname, '..');

const running = new Set<ChildProcess>();

/** Terminates the commands that are still running. */
export function endChildren(): void {
  for (const child of running) child.kill('SIGTERM');
}

export interface OutputLine {
  readonly text: string;
  /** Seconds since the process was started. */
  readonly at: number;
}

export interface CliRun {
  readonly seconds: number;
  readonly lines: readonly OutputLine[];
  readonly stdout: string;
}

/**
 * Runs a command through the same bootstrap as the npm scripts.
 * @throws {Error} with the last lines of output if the command fails
 */
export async function runCli(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<CliRun> {
  const began = performance.now();
  const since = (): number => (performance.now() - began) / 1000;
  const child = spawn(process.execPath, [join(ROOT, 'bin/bootstrap.mjs'), 'clients/cli/main.ts', ...args], {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  running.add(child);
  child.once('close', () => running.delete(child));
  const lines: OutputLine[] = [];
  createInterface({ input: child.stderr }).on('line', (text) => lines.push({ text, at: since() }));
  let stdout = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => void (stdout += text));
  const { promise, resolve, reject } = Promise.withResolvers<number | null>();
  child.once('error', reject).once('close', resolve);
  const status = await promise;
  if (status === 0) return { seconds: since(), lines, stdout };
  const end = lines.slice(-15).map(({ text }) => text);
  throw new Error(
    `zonewright ${args.join(' ')} exited with ${status}, expected 0; last output:\n${end.join('\n')}`,
  );
}
