/** Runs network commands on the host or in a namespace. */
import { spawn } from 'node:child_process';
import { namespacePath } from './names.ts';

/** A host command failed. The message includes the command and its error output. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

export interface CommandOptions {
  readonly input?: string;
  /** Ignores the exit status, for commands that remove something that may not exist. */
  readonly lenient?: boolean;
}

/** Runs a command and returns its standard output. @throws {CommandError} with its error output, unless lenient */
export function runHostCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let output = '';
    let stderr = '';
    child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    child.on('error', (cause) =>
      reject(new CommandError(`Cannot run "${command}": expected it to be installed`, { cause })),
    );
    child.on('close', (status) => {
      if (status === 0 || options.lenient === true) return resolve(output);
      reject(
        new CommandError(
          `Cannot run "${[command, ...args].join(' ')}": ${stderr.trim() || `it exited with ${status}`}`,
        ),
      );
    });
    // A command that exits early leaves its input unread. Its exit status reports the failure.
    child.stdin.on('error', () => undefined);
    child.stdin.end(options.input ?? '');
  });
}

/** Runs a command in a network namespace. Uses nsenter, because `ip netns exec` hides the cgroup mounts. */
export function runInNamespace(
  namespace: string,
  command: string,
  args: readonly string[],
  options?: CommandOptions,
): Promise<string> {
  return runHostCommand('nsenter', [`--net=${namespacePath(namespace)}`, command, ...args], options);
}
