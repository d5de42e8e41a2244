/** Starts a service as a detached process that outlives its parent, and waits until it is ready. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SandboxError } from './errors.ts';
import { PROCESS_MARKER_VARIABLE, identityOf, isAlive } from './processes.ts';
import type { SandboxService, ServiceContext } from './services.ts';
import { logFolder, type SandboxProcess } from './state.ts';

const POLL_MS = 100;
/**
 * A service that exits is noticed at once, so this only ends a hang. It is long because a first start compiles moto's
 * Python files and builds the source image, which takes minutes on a slow computer.
 */
const READY_TIMEOUT_MS = 600_000;
const LOG_TAIL_CHARACTERS = 1_500;
/** Otherwise an AWS SDK can ask the host's own metadata service, and Temporal asks its makers for a newer version. */
const STAY_LOCAL = { AWS_EC2_METADATA_DISABLED: 'true', TEMPORAL_VERSION_CHECK_DISABLED: '1' };

export async function launchService(
  service: SandboxService,
  context: ServiceContext,
): Promise<SandboxProcess> {
  const { command, args, env = {}, listens = [] } = service.launch(context);
  const log = join(logFolder(context.home), `${service.name}.log`);
  mkdirSync(logFolder(context.home), { recursive: true });
  // Keep the previous process's log, which may explain why it died.
  if (existsSync(log)) renameSync(log, `${log}.1`);
  const output = openSync(log, 'a', 0o600);
  try {
    const child = spawn(command, args, {
      cwd: context.home,
      detached: true,
      env: { ...process.env, ...STAY_LOCAL, ...env, [PROCESS_MARKER_VARIABLE]: context.home },
      stdio: ['ignore', output, output],
    });
    await once(child, 'spawn');
    child.unref();
    const identity = child.pid === undefined ? undefined : identityOf(child.pid);
    if (!identity) throw startFailed(service, log, 'it exited immediately');
    return { name: service.name, ...identity, log, listens, outlived: service.outlived === true };
  } catch (error) {
    if (error instanceof SandboxError) throw error;
    throw new SandboxError('start-failed', `Cannot start ${service.name} with "${command}"`, error);
  } finally {
    closeSync(output);
  }
}

/** @throws {SandboxError} `start-failed` with the tail of the log, if the service exits or is not ready in time */
export async function waitForServiceReady(
  service: SandboxService,
  running: SandboxProcess,
  context: ServiceContext,
  signal?: AbortSignal,
): Promise<void> {
  const { readyTimeoutMs = READY_TIMEOUT_MS } = service;
  const deadline = performance.now() + readyTimeoutMs;
  for (;;) {
    signal?.throwIfAborted();
    if (!isAlive(running)) throw startFailed(service, running.log, 'it exited');
    if (!service.ready || (await service.ready(context))) return;
    if (performance.now() > deadline) {
      throw startFailed(service, running.log, `it was not ready within ${readyTimeoutMs / 1_000} s`);
    }
    await sleep(POLL_MS);
  }
}

function startFailed(service: SandboxService, log: string, what: string): SandboxError {
  const tail = readFileSync(log, 'utf8').trim().slice(-LOG_TAIL_CHARACTERS);
  return new SandboxError(
    'start-failed',
    `Cannot start ${service.name}: ${what}; its log ends with:\n${tail}`,
  );
}
