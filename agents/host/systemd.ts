import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';

/** The systemd operations that the join agent uses to set up a machine. */
export interface Systemd {
  enable(units: readonly string[]): Promise<void>;
  /** Reads the unit files and their drop-ins again. */
  reload(): Promise<void>;
  /** Queues the start of the units and returns at once. */
  start(units: readonly string[]): Promise<void>;
  /** Returns when the units have stopped. */
  stop(units: readonly string[]): Promise<void>;
  /** Queues the restart of the units. With `wait`, returns only when they have started again. */
  restart(units: readonly string[], options?: { readonly wait: boolean }): Promise<void>;
  /** Schedules the join agent to run again after `afterMs`, then daily until it succeeds. Replaces any earlier timer. */
  joinAgain(afterMs: number): Promise<void>;
  /** The state of each unit, in the given order: `active`, `activating`, `failed`, … */
  states(units: readonly string[]): Promise<readonly string[]>;
}

const run = promisify(execFile);
const RENEWAL_UNIT = 'zonewright-join-again';
/** Path of the file that holds the next certificate renewal time, in seconds since the epoch. */
export const RENEWAL_TIME_FILE = '/run/zonewright-renew-at';
/** Path of the renewal check script. It is not inline, because systemd rewrites `$` and `%` in transient units. */
const CHECK_SCRIPT = '/run/zonewright-renew-check.sh';
/** Shell command that restarts the join agent if renewal is due, or if the renewal time file is missing or damaged. */
const JOIN_IF_DUE = `[ "$(date +%s)" -lt "$(cat ${RENEWAL_TIME_FILE})" ] || exec systemctl restart --no-block zonewright-join.service`;
/** Minimum delay of the renewal timer. systemd ignores a calendar time that has passed when the timer starts. */
const MIN_DELAY_MS = 10_000;

/** Returns a unit's effective `ExecStart`, with drop-ins applied. */
export const commandOfUnit = async (unit: string): Promise<string> =>
  (await run('systemctl', ['show', '--property=ExecStart', '--value', unit])).stdout;

/** Returns the last messages of a unit. They reach past the usage text that a program prints for a wrong flag. */
export const journalOfUnit = async (unit: string): Promise<string> =>
  (await run('journalctl', [`--unit=${unit}`, '--boot', '--lines=500', '--output=cat'], { timeout: 5_000 }))
    .stdout;

export const systemd: Systemd = {
  async enable(units) {
    await run('systemctl', ['enable', ...units]);
  },
  async reload() {
    await run('systemctl', ['daemon-reload']);
  },
  async start(units) {
    await run('systemctl', ['start', '--no-block', ...units]);
  },
  async stop(units) {
    await run('systemctl', ['stop', ...units]);
  },
  async restart(units, options) {
    await run('systemctl', ['restart', ...(options?.wait ? [] : ['--no-block']), ...units]);
  },
  async joinAgain(afterMs) {
    const due = new Date(Date.now() + Math.max(afterMs, MIN_DELAY_MS));
    await writeFile(RENEWAL_TIME_FILE, `${Math.floor(due.getTime() / 1_000)}\n`);
    await writeFile(CHECK_SCRIPT, `${JOIN_IF_DUE}\n`, { mode: 0o600 });
    // After a boot there is no timer to stop: the join runs at every boot and creates it here.
    await run('systemctl', ['stop', `${RENEWAL_UNIT}.timer`]).catch(() => undefined);
    // Calendar times only: every `systemctl daemon-reload` restarts the countdown of an `--on-active` timer.
    await run('systemd-run', [
      '--collect',
      `--unit=${RENEWAL_UNIT}`,
      '--description=Certificate renewal check',
      '--on-calendar=daily',
      `--on-calendar=${due.toISOString().slice(0, 19).replace('T', ' ')} UTC`,
      '/bin/sh',
      CHECK_SCRIPT,
    ]);
  },
  async states(units) {
    // is-active exits with 3 if a unit is not active, but still prints all states.
    const { stdout } = await run('systemctl', ['is-active', ...units]).catch(
      (error: { code?: unknown; stdout?: string }) => {
        if (error.code === 3 && error.stdout !== undefined) return { stdout: error.stdout };
        throw error;
      },
    );
    return stdout.trim().split('\n');
  },
};
