/** Identifies a process by pid and start time, because a pid alone can be reused. */
import { existsSync, readFileSync } from 'node:fs';

export interface ProcessIdentity {
  readonly pid: number;
  /** Start time in clock ticks since boot: field 22 of `/proc/<pid>/stat`. `0` on systems without /proc. */
  readonly startTicks: string;
}

const HAS_PROC = existsSync('/proc/self/stat');

/** Fields of `/proc/<pid>/stat` from field 3 (state) on. The command name before it may contain spaces and brackets. */
function statFields(pid: number): readonly string[] | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch {
    return undefined;
  }
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

export function startTicks(pid: number): string | undefined {
  if (!HAS_PROC) return exists(pid) ? '0' : undefined;
  return statFields(pid)?.[19];
}

export function identityOf(pid: number): ProcessIdentity | undefined {
  const ticks = startTicks(pid);
  return ticks === undefined ? undefined : { pid, startTicks: ticks };
}

/** Whether this exact process is still running. A zombie counts as exited. */
export function isAlive({ pid, startTicks: ticks }: ProcessIdentity): boolean {
  if (!HAS_PROC) return exists(pid);
  const fields = statFields(pid);
  return fields !== undefined && fields[19] === ticks && fields[0] !== 'Z' && fields[0] !== 'X';
}
