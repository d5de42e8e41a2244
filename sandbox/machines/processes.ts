/** Finds and kills machine processes through /proc, never by a name pattern. */
import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** A process's start time in clock ticks since host boot. Distinguishes it from a later process with the same pid. */
export function processStartTimeInTicks(pid: number): string | undefined {
  // The command name may contain spaces and parentheses, so count fields from its closing parenthesis.
  const stat = readProc(pid, 'stat');
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  // Treat a zombie as gone: it is only waiting to be reaped.
  return fields[0] === 'Z' ? undefined : fields[19];
}

/** The pids of all processes on the host. */
function allProcesses(): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
}

/** The host pid of a container's PID 1, given the pid of its systemd-nspawn. Undefined until init has started. */
export function containerInitPid(pid: number): number | undefined {
  const children = (readProc(pid, `task/${pid}/children`) ?? '')
    .trim()
    .split(' ')
    .filter(Boolean)
    .map(Number);
  for (const child of children) {
    const namespacePids = /^NSpid:\s+(.*)$/m.exec(readProc(child, 'status') ?? '')?.[1]?.split(/\s+/) ?? [];
    if (namespacePids.length > 1 && namespacePids.at(-1) === '1') return child;
    const deeper = containerInitPid(child);
    if (deeper !== undefined) return deeper;
  }
  return undefined;
}

/** Whether a container's PID 1 has become systemd. Before that, it can disappear for a moment while systemd-nspawn reparents it. */
export function hasStartedSystemd(pid: number): boolean {
  const init = containerInitPid(pid);
  return init !== undefined && readProc(init, 'comm')?.trim() === 'systemd';
}

/** Processes whose root is an overlay with its upper layer in `folder`. Finds machines even without their records. */
export function findProcessesByOverlayFolder(folder: string): number[] {
  const upper = `upperdir=${folder}/`;
  return allProcesses().filter((pid) => {
    const mounts = readProc(pid, 'mountinfo') ?? '';
    return mounts.split('\n').some((line) => line.split(' ')[4] === '/' && line.includes(upper));
  });
}

/** The systemd-nspawn processes whose root directory is inside `folder`. */
export function findNspawnProcessesInFolder(folder: string): number[] {
  return allProcesses().filter((pid) => {
    const args = (readProc(pid, 'cmdline') ?? '').split('\0');
    return args.includes('systemd-nspawn') && args.some((arg) => arg.startsWith(`${folder}/`));
  });
}

/** Sends SIGKILL to each process. */
export function killProcesses(pids: Iterable<number>): void {
  for (const pid of pids) signalProcess(pid, 'SIGKILL');
}

/** Signals a process. Does nothing if it has already exited. */
export function signalProcess(pid: number | undefined, what: NodeJS.Signals | number): void {
  if (pid === undefined) return;
  try {
    process.kill(pid, what);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** Polls `condition` until it holds. Resolves to false if it does not within `milliseconds`. */
export async function pollUntilTrue(milliseconds: number, condition: () => boolean): Promise<boolean> {
  const end = performance.now() + milliseconds;
  while (!condition()) {
    if (performance.now() > end) return false;
    await sleep(15);
  }
  return true;
}

function readProc(pid: number, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    // The process has exited, or is a zombie whose files cannot be read.
    return undefined;
  }
}
