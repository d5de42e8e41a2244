/** Finds and stops a sandbox's processes through /proc. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { identityOf, isAlive, type ProcessIdentity } from '../toolchain/process-identity.ts';

export { identityOf, isAlive, startTicks, type ProcessIdentity } from '../toolchain/process-identity.ts';

const POLL_MS = 50;
const KILL_WAIT_MS = 5_000;

/** Resident memory in bytes; undefined once the process has ended. */
export function residentBytes(pid: number): number | undefined {
  try {
    const line = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
    return line ? Number(line[1]) * 1024 : undefined;
  } catch {
    return undefined;
  }
}

/** Environment variable set on every sandbox process and its children, so that `sandbox down` can find them. */
export const PROCESS_MARKER_VARIABLE = 'ZONEWRIGHT_SANDBOX_PROCESS';

/** Lists the processes of the sandbox in `home`, including those missing from its state file. */
export function findSandboxProcesses(home: string): ProcessIdentity[] {
  const mark = `${PROCESS_MARKER_VARIABLE}=${home}`;
  const found: ProcessIdentity[] = [];
  for (const entry of readdirSync('/proc')) {
    const pid = Number(entry);
    if (!Number.isInteger(pid) || pid === process.pid) continue;
    const identity = identityOf(pid);
    if (identity && environmentOf(pid).includes(mark) && isAlive(identity)) found.push(identity);
  }
  return found;
}

function environmentOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
  } catch {
    return [];
  }
}

/**
 * Sends SIGTERM to exactly these processes, then SIGKILL to those still running after `graceMs`.
 * @throws {Error} if a process survives SIGKILL
 */
export async function terminateProcesses(
  processes: readonly ProcessIdentity[],
  graceMs: number,
): Promise<void> {
  signal(processes, 'SIGTERM');
  let left = await waitUntilEnded(processes, graceMs);
  signal(left, 'SIGKILL');
  left = await waitUntilEnded(left, KILL_WAIT_MS);
  if (left.length === 0) return;
  throw new Error(`Cannot end processes ${left.map(({ pid }) => pid).join(', ')}: they survived SIGKILL`);
}

function signal(processes: readonly ProcessIdentity[], name: NodeJS.Signals): void {
  for (const identity of processes) {
    if (!isAlive(identity)) continue;
    try {
      process.kill(identity.pid, name);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

async function waitUntilEnded(
  processes: readonly ProcessIdentity[],
  withinMs: number,
): Promise<ProcessIdentity[]> {
  const deadline = performance.now() + withinMs;
  let left = processes.filter(isAlive);
  while (left.length > 0 && performance.now() < deadline) {
    await sleep(POLL_MS);
    left = left.filter(isAlive);
  }
  return left;
}
