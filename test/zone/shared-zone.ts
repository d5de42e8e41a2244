/** The zone that this folder's tests share: one border, one director, two workers. Each test leaves it as it found it. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { isAlive } from '../../sandbox/processes.ts';
import { readSandboxState } from '../../sandbox/state.ts';
import { machinesOf, type Machine } from '../system/machines.ts';
import { good, json } from '../system/cli.ts';

export const ZONE_FILE = join(import.meta.dirname, 'zone.yaml');
export const ZONE = 'zone05';
export const DOMAIN = `${ZONE}.dev.zonewright.test`;

/** Starts the sandbox unless it is running. */
export async function sharedSandbox(): Promise<void> {
  // Tests that use the operations harness stop the sandbox's own Temporal worker.
  const served = readSandboxState()?.processes.some((one) => one.name === 'workers' && isAlive(one));
  if (served !== true) await good('sandbox', 'up');
}

/** Creates the shared zone unless it exists, and returns its running machines by name. */
export async function sharedZone(): Promise<Map<string, Machine>> {
  await sharedSandbox();
  const { zones } = await json<{ zones: { zone: string; state: string }[] }>('zone', 'list');
  if (!zones.some(({ zone, state }) => zone === ZONE && state === 'active'))
    await good('zone', 'create', ZONE_FILE, '--yes');
  const machines = await machinesOf(ZONE);
  for (const name of ['border-0', 'director-0', 'worker-0', 'worker-1'])
    assert.ok(machines.has(name), `machine ${name} of ${ZONE} runs`);
  return machines;
}
