/** Reports the sandbox's status: its processes, endpoints, AWS resources and disk usage. */
import { existsSync } from 'node:fs';
import { fetch } from 'undici';
import { isAlive, residentBytes } from './processes.ts';
import { readSandboxState, sandboxHome, type SandboxProcess, type SandboxState } from './state.ts';
import { runCommand } from '../toolchain/run.ts';

export interface ProcessStatus extends SandboxProcess {
  readonly alive: boolean;
  readonly residentBytes?: number;
}

/** The sandbox's settings, without the administrator's credentials. */
export type SandboxSummary = Omit<SandboxState, 'accessKeyId' | 'secretAccessKey' | 'processes'>;

export interface SandboxStatus {
  readonly home: string;
  /** `partly` if some of the sandbox's processes have died. */
  readonly state: 'down' | 'up' | 'partly';
  /** How to recover, if some processes have died. */
  readonly repair?: string;
  readonly sandbox?: SandboxSummary;
  readonly processes: readonly ProcessStatus[];
  /** The resources in the simulated account. Absent if the AWS API proxy is not responding. */
  readonly inventory?: unknown;
  readonly diskBytes: number;
}

export async function getSandboxStatus({
  home = sandboxHome(),
}: { readonly home?: string } = {}): Promise<SandboxStatus> {
  const state = readSandboxState(home);
  const diskBytes = await diskUse(home);
  if (!state) return { home, state: 'down', processes: [], diskBytes };
  const { accessKeyId: _id, secretAccessKey: _secret, processes: recorded, ...sandbox } = state;
  const processes = recorded.map(statusOf);
  const inventory = await fetchInventory(state);
  const repair = state.starting
    ? 'it has not finished starting; if that was interrupted, run "zonewright sandbox up"'
    : repairOf(processes);
  return {
    home,
    ...(repair === undefined ? { state: 'up' } : { state: 'partly', repair }),
    sandbox,
    processes,
    diskBytes,
    ...(inventory !== undefined && { inventory }),
  };
}

function repairOf(processes: readonly ProcessStatus[]): string | undefined {
  const dead = processes.filter(({ alive }) => !alive);
  const names = (all: readonly ProcessStatus[]): string => all.map(({ name }) => name).join(', ');
  if (dead.length === processes.length)
    return '"zonewright sandbox up" creates a new sandbox: all processes of the existing sandbox have exited';
  const lost = dead.filter(({ outlived }) => !outlived);
  if (lost.length > 0)
    return `run "zonewright sandbox down", then "up": the simulated AWS account state held by ${names(lost)} is lost`;
  return dead.length === 0
    ? undefined
    : `"zonewright sandbox up" restarts ${names(dead)} and keeps the other processes running`;
}

function statusOf(running: SandboxProcess): ProcessStatus {
  const alive = isAlive(running);
  const bytes = alive ? residentBytes(running.pid) : undefined;
  return { ...running, alive, ...(bytes !== undefined && { residentBytes: bytes }) };
}

async function fetchInventory({ awsEndpoint }: SandboxState): Promise<unknown> {
  try {
    const response = await fetch(`${awsEndpoint}/_sandbox/inventory`, { signal: AbortSignal.timeout(3_000) });
    return response.ok ? await response.json() : undefined;
  } catch {
    return undefined; // The proxy is down, which the process list already shows.
  }
}

/** Disk usage of the state folder, excluding other file systems. Tolerates files that vanish during the count. */
async function diskUse(home: string): Promise<number> {
  if (!existsSync(home)) return 0;
  const script = 'du -sx --block-size=1 "$1" 2>/dev/null | cut -f1';
  return Number((await runCommand('sh', ['-c', script, 'sh', home])).trim());
}
