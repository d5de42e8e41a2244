/** Programs that a command runs in its own place: at the same terminal, with the same exit code. */
import { spawn, type ChildProcess } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { ClientError, EXIT, type ExitCode } from '../../connections/errors.ts';
import type { Output } from '../terminal/output.ts';

/** With `--json` what it says becomes the document. @returns its exit code, whatever that is */
export async function attend(
  output: Output,
  program: string,
  args: readonly string[],
  env = process.env,
): Promise<ExitCode> {
  if (!output.json) return (await endOf(spawn(program, args, { stdio: 'inherit', env }))) as ExitCode;
  const child = spawn(program, args, { stdio: ['inherit', 'pipe', 'pipe'], env });
  const [exitCode, stdout, stderr] = await Promise.all([
    endOf(child),
    text(child.stdout),
    text(child.stderr),
  ]);
  output.result({ format: 'ran/1', exitCode, stdout, stderr }, '');
  return exitCode as ExitCode;
}

/** The exit code of a process, as shells say it. @throws {ClientError} when there is no such program */
export function endOf(child: ChildProcess): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  const passOn = (signal: NodeJS.Signals) => void child.kill(signal);
  // A terminal interrupts the child by itself. What it leaves has to be cleared away before this process ends.
  const stay = () => undefined;
  process.on('SIGINT', stay).on('SIGTERM', passOn).on('SIGHUP', passOn);
  const leave = () => process.off('SIGINT', stay).off('SIGTERM', passOn).off('SIGHUP', passOn);
  child.once('error', (cause) =>
    reject(new ClientError(EXIT.usage, `Cannot run "${child.spawnargs[0]}"`, { cause })),
  );
  child.once('close', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 143)));
  return promise.finally(leave);
}
