/** Runs a program in the foreground, sharing the CLI's terminal and passing on its exit code. */
import { spawn, type ChildProcess } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { ClientError, type ExitCode } from '../../connections/errors.ts';
import type { Output } from '../terminal/output.ts';

/** Runs a program and returns its exit code. With `--json`, the program's output is captured in the JSON document. */
export async function runInForeground(
  output: Output,
  program: string,
  args: readonly string[],
  env = process.env,
): Promise<ExitCode> {
  if (!output.json) return (await waitForExit(spawn(program, args, { stdio: 'inherit', env }))) as ExitCode;
  const child = spawn(program, args, { stdio: ['inherit', 'pipe', 'pipe'], env });
  const [exitCode, stdout, stderr] = await Promise.all([
    waitForExit(child),
    text(child.stdout),
    text(child.stderr),
  ]);
  output.result({ format: 'ran/1', exitCode, stdout, stderr }, '');
  return exitCode as ExitCode;
}

/** Waits for a process and returns its exit code, shell-style. @throws {ClientError} if it cannot be started */
export function waitForExit(child: ChildProcess): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  const forward = (signal: NodeJS.Signals) => void child.kill(signal);
  // The terminal sends SIGINT to the child itself. Ignore it here, so that cleanup runs after the child exits.
  const ignore = () => undefined;
  process.on('SIGINT', ignore).on('SIGTERM', forward).on('SIGHUP', forward);
  const removeListeners = () => process.off('SIGINT', ignore).off('SIGTERM', forward).off('SIGHUP', forward);
  child.once('error', (cause) =>
    reject(new ClientError('usage', `Cannot run "${child.spawnargs[0]}"`, { cause })),
  );
  child.once('close', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 143)));
  return promise.finally(removeListeners);
}
