/** Benchmarks use a separate sandbox, so that they neither measure nor destroy the user's own. */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { join } from 'node:path';
import { stopSandbox } from '../sandbox/down.ts';
import { readSandboxState, type SandboxState } from '../sandbox/state.ts';
import { bringSandboxUp, type StartSandboxOptions } from '../sandbox/up.ts';
import { endChildren } from './cli.ts';

const DEFAULT_HOME = '/var/lib/zonewright/bench';
const CLI = join(import.meta.dirname, '../clients/cli/main.ts');

/** The Temporal workers' defaults. The sandbox and the test harness shorten these timeouts. */
export const DEFAULT_REQUEST_TIMEOUTS = {
  ZONEWRIGHT_REQUEST_TIMEOUT_MS: '30000',
  ZONEWRIGHT_LONGEST_REQUEST_MS: '60000',
};

/**
 * Points this process and its children at the benchmark sandbox.
 * @throws {Error} if that sandbox is already running
 */
export function useBenchHome(): string {
  const home = (process.env['ZONEWRIGHT_SANDBOX_HOME'] ??= DEFAULT_HOME);
  process.env['ZONEWRIGHT_CONTEXT'] = 'sandbox';
  if (readSandboxState(home) === undefined) return home;
  throw new Error(
    `Cannot measure in "${home}": a sandbox is already running there; run: ZONEWRIGHT_SANDBOX_HOME=${home} zonewright sandbox down`,
  );
}

/**
 * Takes the sandbox down if the run is interrupted. A detached process does this, because this process may hold the
 * sandbox's lock.
 */
export function takeDownOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => {
      endChildren();
      spawn(process.execPath, [CLI, 'sandbox', 'down'], { detached: true, stdio: 'ignore' }).unref();
      process.exit(128 + constants.signals[signal]);
    });
}

/** Runs `body` with a sandbox, and takes the sandbox down afterwards, also on failure. */
export async function withSandbox<T>(
  body: (state: SandboxState) => Promise<T>,
  options: Pick<StartSandboxOptions, 'workers'> = {},
): Promise<T> {
  try {
    return await body(await bringSandboxUp(options));
  } finally {
    await stopSandbox();
  }
}
