/** An agent's side of `domain/machines/supervision.ts`. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { failuresFile, repeatedFailure } from '../../domain/machines/supervision.ts';

const FEED_MS = 5_000;

/** Tells systemd, for as long as the event loop runs, that the agent is alive. Node cannot write to its datagram socket. */
export function feedWatchdog(): void {
  if (process.env['WATCHDOG_USEC'] === undefined) return;
  setInterval(() => execFile('systemd-notify', ['WATCHDOG=1'], () => undefined), FEED_MS).unref();
}

/** Returns a sentence for each of the units that keeps failing. */
export async function findFailingUnits(units: readonly string[], folder?: string): Promise<string[]> {
  const found = await Promise.all(
    units.map(async (unit) =>
      repeatedFailure(unit, await readFile(failuresFile(unit, folder), 'utf8').catch(() => ''), Date.now()),
    ),
  );
  return found.filter((one) => one !== undefined);
}
