/** Runs the node's own programs, and finds and stops those of its static pods. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Program } from '../../activities/etcd/scratch.ts';
import { ClientError } from '../../connections/errors.ts';
import { flagOf, type Component } from '../../domain/kubeadm/static-pods.ts';

/** Returns the end of the output. The program dies with this process, and does not get the terminal's Ctrl-C. */
export async function runProgram(path: string, ...args: string[]): Promise<string> {
  const program = new Program(path, args);
  if ((await program.ended) === 0) return program.output;
  const checks = program.output.match(/\[ERROR .*/g) ?? [program.lastErrorLine()];
  throw new ClientError('failed', `"${[basename(path), ...args].join(' ')}" failed: ${checks.join('; ')}`);
}

/** Static pods use the node's network. A cluster that runs inside a pod has programs of the same names, in another one. */
function processesOf(component: Component, dataDir: string | undefined): number[] {
  const network = readlinkSync('/proc/1/ns/net');
  const isComponent = (pid: string): boolean => {
    try {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return (
        basename(command[0] ?? '') === component &&
        (component !== 'etcd' || flagOf({ command }, 'data-dir') === dataDir) &&
        readlinkSync(`/proc/${pid}/ns/net`) === network
      );
    } catch {
      return false;
    }
  };
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && isComponent(name))
    .map(Number);
}

function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** An API server would wait a minute for its watches to end, and has no data to save. */
const GRACE_MS = { etcd: 30_000, other: 1_000 };
const KILL_MS = 60_000;

/**
 * The kubelet must have been stopped, or it would start the program again.
 *
 * @param dataDir the value of etcd's `--data-dir`
 */
export async function stopComponent(component: Component, dataDir?: string): Promise<void> {
  const killAt = Date.now() + (component === 'etcd' ? GRACE_MS.etcd : GRACE_MS.other);
  const asked = new Set<number>();
  // The container runtime may still be starting a container, so one empty list is not enough.
  for (let emptyLists = 0; emptyLists < 3; await sleep(100)) {
    const pids = processesOf(component, dataDir);
    emptyLists = pids.length === 0 ? emptyLists + 1 : 0;
    if (pids.length > 0 && Date.now() > killAt + KILL_MS)
      throw new ClientError('failed', `Cannot stop ${component}: process ${pids.join(', ')} does not end`);
    for (const pid of pids) {
      if (Date.now() > killAt) signalProcess(pid, 'SIGKILL');
      else if (!asked.has(pid)) signalProcess(pid, 'SIGTERM');
      asked.add(pid);
    }
  }
}
