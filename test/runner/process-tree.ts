/** Finds and kills the processes of a test file, so that its servers do not outlive it after a timeout. */
import { readdirSync, readFileSync } from 'node:fs';

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly args: string;
}

/**
 * Returns the ids of the process whose command line contains `command`, and of its descendants, or nothing on a system without /proc.
 * Node's runner only sends SIGTERM, which a process with its own signal handler, such as a Temporal worker, may survive.
 */
export function findProcessTree(command: string): number[] {
  const all = processes();
  const runner = all.find(({ parent, args }) => parent === process.pid && args.includes(command));
  if (runner === undefined) return [];
  const below = (pid: number): number[] =>
    all.filter(({ parent }) => parent === pid).flatMap((child) => [child.pid, ...below(child.pid)]);
  return [runner.pid, ...below(runner.pid)];
}

function processes(): Process[] {
  const pids = entries('/proc').filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      // The command name is in parentheses and may contain any character. The parent id is the second field after it.
      const parent = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]);
      return [{ pid: Number(pid), parent, args: readFileSync(`/proc/${pid}/cmdline`, 'utf8') }];
    } catch {
      return []; // The process has exited.
    }
  });
}

function entries(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** Kills processes by id, ignoring those that have already exited. */
export function killProcesses(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // The process has already exited.
    }
  }
}
