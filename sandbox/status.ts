/** How the sandbox is: its processes, what it serves where, its machines and how much room it takes. */
import { existsSync } from 'node:fs';
import { fetch } from 'undici';
import { isAlive, residentBytes } from './processes.ts';
import { readState, sandboxHome, type SandboxProcess, type SandboxState } from './state.ts';
import { runCommand } from '../toolchain/run.ts';

export interface ProcessStatus extends SandboxProcess {
  readonly alive: boolean;
  readonly residentBytes?: number;
}

/** Without the administrator's credentials, so that it can be printed. */
export type SandboxSummary = Omit<SandboxState, 'accessKeyId' | 'secretAccessKey' | 'processes'>;

export interface SandboxStatus {
  readonly home: string;
  /** `partly` when some of its processes have died. */
  readonly state: 'down' | 'up' | 'partly';
  /** How to have it whole again, where some of it has died. */
  readonly repair?: string;
  readonly sandbox?: SandboxSummary;
  readonly processes: readonly ProcessStatus[];
  /** What the AWS front says about its resources; absent while it does not answer. */
  readonly inventory?: unknown;
  readonly diskBytes: number;
}

export async function status({
  home = sandboxHome(),
}: { readonly home?: string } = {}): Promise<SandboxStatus> {
  const state = readState(home);
  const diskBytes = await diskUse(home);
  if (!state) return { home, state: 'down', processes: [], diskBytes };
  const { accessKeyId: _id, secretAccessKey: _secret, processes: recorded, ...sandbox } = state;
  const processes = recorded.map(statusOf);
  const inventory = await askInventory(state);
  const repair = repairOf(processes);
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
    return '"zonewright sandbox up" makes a new one: nothing of this one runs';
  const lost = dead.filter(({ outlived }) => !outlived);
  if (lost.length > 0)
    return `"zonewright sandbox down", then "up": what ${names(lost)} knew of the account is lost`;
  return dead.length === 0
    ? undefined
    : `"zonewright sandbox up" starts ${names(dead)} again beside the rest`;
}

function statusOf(running: SandboxProcess): ProcessStatus {
  const alive = isAlive(running);
  const bytes = alive ? residentBytes(running.pid) : undefined;
  return { ...running, alive, ...(bytes !== undefined && { residentBytes: bytes }) };
}

async function askInventory({ awsEndpoint }: SandboxState): Promise<unknown> {
  try {
    const response = await fetch(`${awsEndpoint}/_sandbox/inventory`, { signal: AbortSignal.timeout(3_000) });
    return response.ok ? await response.json() : undefined;
  } catch {
    return undefined; // the front is down, which its process says
  }
}

/** What lies below the home on its own file system; a file may vanish while it is counted. */
async function diskUse(home: string): Promise<number> {
  if (!existsSync(home)) return 0;
  const script = 'du -sx --block-size=1 "$1" 2>/dev/null | cut -f1';
  return Number((await runCommand('sh', ['-c', script, 'sh', home])).trim());
}
