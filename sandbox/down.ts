/** Tears down the sandbox, using its state file and a scan of the host, and verifies that nothing is left. */
import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  isAnySandboxIndexReserved,
  releaseSandboxIndex,
  reservedSandboxIndex,
  sandboxAddresses,
} from './addresses.ts';
import { SandboxError } from './errors.ts';
import { restoreKernelLimits } from './kernel-limits.ts';
import { findLeftoverSandboxResources } from './leftovers.ts';
import { loopDevicesInFolder } from './machines/loop-devices.ts';
import { destroySandboxResources } from './machines/cleanup.ts';
import { machinesFolder } from './machines/disk.ts';
import { unguardHost } from './network/host-guard.ts';
import { terminateProcesses, findSandboxProcesses } from './processes.ts';
import { readSandboxState, sandboxHome } from './state.ts';
import { withLock } from '../toolchain/lock.ts';
import { runCommand } from '../toolchain/run.ts';

/** Time between SIGTERM and SIGKILL. Short, because all state is deleted and Temporal takes ten seconds to exit. */
const GRACE_MS = 2_000;
const LOCK = '.lock';
/** Entries of the state folder that are kept: the layers of baked images, and the lock held during teardown. */
const KEPT: readonly string[] = ['images', LOCK];

export interface StopSandboxOptions {
  readonly home?: string;
  readonly signal?: AbortSignal;
}

/**
 * Stops all sandbox processes and removes their resources, even after a crash. Keeps only the image layers. Does nothing if
 * there is no sandbox.
 * @returns whether there was anything to remove
 * @throws {SandboxError} `left-behind`, listing what could not be removed
 */
export async function stopSandbox({
  home = sandboxHome(),
  signal,
}: StopSandboxOptions = {}): Promise<boolean> {
  if (!existsSync(home)) return false;
  const taken = await withLock(join(home, LOCK), () => stopSandboxWhileHoldingLock(home), { signal });
  if (readdirSync(home).length === 0) rmdirSync(home);
  return taken;
}

/** Like `stopSandbox`, for a caller that already holds the lock on the state folder. */
export async function stopSandboxWhileHoldingLock(home: string): Promise<boolean> {
  const state = readSandboxState(home);
  // Only root can have changed the host's network and kernel settings.
  const isRoot = process.getuid?.() === 0;
  const index = state?.light || !isRoot ? undefined : (state?.addresses.index ?? reservedSandboxIndex(home));
  const traces = { home, index, instances: instancesOf(home) };
  const found = state !== undefined || (await findLeftoverSandboxResources(traces)).length > 0;
  // Reverse start order: Temporal workers stop before their dependencies, and the proxy before its emulator.
  for (const running of state?.processes.toReversed() ?? []) await terminateProcesses([running], GRACE_MS);
  await removeResources(home, index);
  const strays = findSandboxProcesses(home);
  if (strays.length > 0) {
    // Stray processes may have recreated resources in the meantime.
    await terminateProcesses(strays, GRACE_MS);
    await removeResources(home, index);
  }
  const left = await findLeftoverSandboxResources(traces);
  if (left.length > 0) {
    throw new SandboxError(
      'left-behind',
      `Cannot take down the sandbox in "${home}": could not remove ${left.join(', ')}`,
    );
  }
  for (const entry of readdirSync(home)) {
    if (!KEPT.includes(entry)) rmSync(join(home, entry), { recursive: true, force: true });
  }
  if (!isRoot) return found;
  if (index !== undefined) await unguardHost(sandboxAddresses(index));
  releaseSandboxIndex(home);
  if (!isAnySandboxIndexReserved()) restoreKernelLimits();
  return found;
}

async function removeResources(home: string, index: number | undefined): Promise<void> {
  for (const device of loopDevicesInFolder(home)) await runCommand('losetup', ['--detach', `/dev/${device}`]);
  await destroySandboxResources(home, index);
}

function instancesOf(home: string): readonly string[] {
  const folder = machinesFolder(home);
  return existsSync(folder) ? readdirSync(folder) : [];
}
