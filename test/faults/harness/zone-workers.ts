/** Replaces the Temporal workers on borders with a test variant that the test can kill. */
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundleAgents } from '../../../planning/recipes/bundle-agents.ts';
import { MACHINE_CONFIG_PATH, type MachineConfig } from '../../../domain/machine-config.ts';
import { machineDiskPaths, machinesFolder } from '../../../sandbox/machines/disk.ts';
import { containerInitPid } from '../../../sandbox/machines/processes.ts';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { sandboxHome } from '../../../sandbox/state.ts';
import type { Variant } from './variants.ts';

const UNIT = 'zonewright-zone-worker.service';
const NAME = 'harness-zone-worker';
const PROGRAM = `/usr/local/lib/zonewright/agents/${NAME}.mjs`;
/** Under `/run`, so it lasts until the next reboot. */
const DROP_IN = `/run/systemd/system/${UNIT}.d/harness.conf`;
const POLL_MS = 300;

const dropIn = (variant: Variant): string =>
  `[Service]\nRestartSec=0\nExecStart=\nExecStart=/usr/local/bin/node ${PROGRAM} ${variant}\n`;

/** The host's process id of a running border's init process, which identifies one boot of that border. */
type Init = number;

/**
 * After `start`, each border is taken over as soon as its machine config exists. That is before its worker starts,
 * because the user data is written long before a machine has joined.
 */
export class ZoneWorkers {
  readonly #variant: Variant;
  readonly #taken = new Set<Init>();
  #program = '';
  #over = new AbortController();
  #watching: Promise<void> = Promise.resolve();

  constructor(variant: Variant = 'plain') {
    this.#variant = variant;
  }

  /** Returns once all running borders are taken over. */
  async start(): Promise<void> {
    this.#program ||= await bundle();
    this.#over = new AbortController();
    await this.#takeAll();
    this.#watching = this.#watch(this.#over.signal);
  }

  /** Sends SIGKILL to the units that are running. systemd restarts them at once. */
  async kill(): Promise<void> {
    const kill = `systemctl kill --signal=SIGKILL ${UNIT}`;
    await this.#each(['sh', '-ec', `if systemctl is-active -q ${UNIT}; then ${kill}; fi`]);
  }

  /** Restores the units' original programs. */
  async stop(): Promise<void> {
    this.#over.abort();
    await this.#watching;
    await this.#each([
      'sh',
      '-ec',
      `rm -f ${DROP_IN}; systemctl daemon-reload; systemctl try-restart ${UNIT}`,
    ]);
    this.#taken.clear();
  }

  async #watch(over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      await sleep(POLL_MS);
      await this.#takeAll();
    }
  }

  async #takeAll(): Promise<void> {
    await Promise.all(borders().map((init) => this.#take(init)));
  }

  async #take(init: Init): Promise<void> {
    if (this.#taken.has(init)) return;
    this.#taken.add(init);
    const at = (path: string): string => join(`/proc/${init}/root`, path);
    copyFileSync(this.#program, at(PROGRAM));
    mkdirSync(dirname(at(DROP_IN)), { recursive: true });
    writeFileSync(at(DROP_IN), dropIn(this.#variant));
    await inside(init, 'sh', '-ec', `systemctl daemon-reload; systemctl try-restart ${UNIT}`);
  }

  async #each(command: readonly string[]): Promise<void> {
    await Promise.all([...this.#taken].map((init) => inside(init, ...command)));
  }
}

/** `twice.ts` is listed as a program so that it is part of the bundle's cache key. */
const bundle = async (): Promise<string> => {
  const at = (file: string): string => join(import.meta.dirname, file);
  const programs = { [NAME]: at('zone-worker-process.ts'), 'harness-twice': at('twice.ts') };
  return join(await bundleAgents({ programs }), `${NAME}.mjs`);
};

function borders(): Init[] {
  const folder = machinesFolder(sandboxHome());
  if (!existsSync(folder)) return [];
  return readdirSync(folder).flatMap((id) => {
    try {
      const { pid } = JSON.parse(readFileSync(machineDiskPaths(sandboxHome(), id).record, 'utf8')) as {
        pid: number;
      };
      const init = containerInitPid(pid);
      if (init === undefined) return [];
      const text = readFileSync(join(`/proc/${init}/root`, MACHINE_CONFIG_PATH), 'utf8');
      return (JSON.parse(text) as Partial<MachineConfig>).role === 'border' ? [init] : [];
    } catch {
      return []; // the machine is booting, belongs to no zone, or has just stopped
    }
  });
}

/** Runs a command in a machine. Ignores the failure if the machine has stopped in the meantime. */
async function inside(init: Init, ...command: string[]): Promise<void> {
  try {
    await runHostCommand('nsenter', [
      '-t',
      String(init),
      '--mount',
      '--uts',
      '--ipc',
      '--net',
      '--pid',
      ...command,
    ]);
  } catch (error) {
    if (existsSync(`/proc/${init}`)) throw error;
  }
}
