/** The sandbox that these tests share, with clients for it. The tests run their own Temporal workers, to kill them. */
import type { Client } from '@temporalio/client';
import { connectTemporal } from '../../../connections/temporal.ts';
import { loadContext, type ZonewrightContext } from '../../../connections/contexts.ts';
import { terminateProcesses, isAlive } from '../../../sandbox/processes.ts';
import { readSandboxState, type SandboxState } from '../../../sandbox/state.ts';
import { bringSandboxUp } from '../../../sandbox/up.ts';
import '../../aws-environment.ts';
import { AwsProxyControl } from './aws-proxy-control.ts';

export interface Laboratory {
  readonly state: SandboxState;
  readonly context: ZonewrightContext;
  readonly temporal: Client;
  readonly front: AwsProxyControl;
}

const GRACE_MS = 5_000;

/**
 * Opens the sandbox in `ZONEWRIGHT_SANDBOX_HOME`, starting it if necessary, and leaves it up for later test files. Stops
 * the sandbox's own Temporal workers, so that only workers that a test can kill run operations.
 */
export async function openLaboratory(): Promise<Laboratory> {
  process.env['ZONEWRIGHT_CONTEXT'] = 'sandbox';
  const existing = readSandboxState();
  const state = existing?.processes.some(isAlive) ? existing : await bringSandboxUp({ workers: [] });
  await terminateProcesses(
    state.processes.filter((one) => one.name === 'workers' && isAlive(one)),
    GRACE_MS,
  );
  const context = loadContext();
  return { state, context, temporal: await connectTemporal(context), front: new AwsProxyControl(state) };
}

export async function closeLaboratory({ temporal, front }: Laboratory): Promise<void> {
  await front.clearFaults();
  await temporal.connection.close();
}
