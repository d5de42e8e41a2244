/** Runs one command in a process group of its own, and keeps the end of its output for the error message. */
import { spawn } from 'node:child_process';
import type { RunOptions } from './tool.ts';

const COMMAND_CHARACTERS = 100;
const TAIL_LINES = 8;
const TAIL_CHARACTERS = 2_000;
const OUTPUT_LIMIT = 4 << 20;
/** Time for an aborted command to clean up: mmdebstrap has mounts to remove. */
const KILL_AFTER_MS = 15_000;

/**
 * Shell wrapper that runs a command with a watcher. The command has its own process group, because some programs
 * signal their whole group when they fail (mmdebstrap sends SIGHUP), so Ctrl-C does not reach it. The watcher
 * terminates the group when stdin closes, which happens on an abort and when this process exits for any reason.
 */
const WITH_WATCHER = `exec 3<&0 </dev/null
(read -r _ <&3; kill -TERM 0) >/dev/null 2>&1 &
exec "$@" 3<&-`;

export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/**
 * Runs a command. If it is aborted, the promise settles only after the command and its children have exited.
 *
 * @returns what the command wrote to stdout, then stderr
 * @throws {CommandError} unless it exits with code 0
 */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: RunOptions & { readonly signal?: AbortSignal | undefined } = {},
): Promise<string> {
  const { signal } = options;
  signal?.throwIfAborted();
  const child = spawn('/bin/sh', ['-c', WITH_WATCHER, 'sh', command, ...args], {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    detached: true,
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      output[name] = (output[name] + text).slice(-OUTPUT_LIMIT);
    });
  }
  let killTimer: NodeJS.Timeout | undefined;
  const abort = (): void => {
    child.stdin.destroy();
    killTimer = setTimeout(() => killGroup(child.pid), KILL_AFTER_MS);
  };
  if (options.uninterruptible !== true) signal?.addEventListener('abort', abort);
  const failure = await new Promise<string | undefined>((resolve) => {
    child.on('error', (error) => resolve(`could not be started: ${error.message}`));
    child.on('close', (code, killedBy) => {
      if (code === 0) resolve(undefined);
      else resolve(killedBy === null ? `exited with code ${code}` : `was ended by ${killedBy}`);
    });
  });
  clearTimeout(killTimer);
  signal?.removeEventListener('abort', abort);
  signal?.throwIfAborted();
  const text = output.stdout + output.stderr;
  if (failure === undefined) return text;
  const whole = [command, ...args].join(' ');
  const line = whole.length > COMMAND_CHARACTERS ? `${whole.slice(0, COMMAND_CHARACTERS)} …` : whole;
  const tail = text.trim().split('\n').slice(-TAIL_LINES).join('\n').slice(-TAIL_CHARACTERS);
  throw new CommandError(`"${line}" ${failure}\n${tail}`.trim());
}

function killGroup(leader: number | undefined): void {
  try {
    if (leader !== undefined) process.kill(-leader, 'SIGKILL');
  } catch {
    // The group has ended in the meantime.
  }
}
