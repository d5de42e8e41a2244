/** Starts the sandbox: chooses addresses, starts its processes and creates the environment's AWS resources. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { stopSandboxWhileHoldingLock } from './down.ts';
import { createSandboxEnvironment } from './environment.ts';
import { SandboxError } from './errors.ts';
import { launchService, waitForServiceReady } from './launch.ts';
import { assertHostRequirements, readLocalSystemInfo } from './preflight.ts';
import { prepareSandbox, type SandboxOptions } from './prepare.ts';
import { isAlive } from './processes.ts';
import { TEMPORAL_WORKER_PROCESSES, zoneProxyService } from './own-processes.ts';
import { SANDBOX_SERVERS, type SandboxService, type ServiceContext } from './services.ts';
import {
  readSandboxState,
  sandboxHome,
  type SandboxState,
  sandboxStatePath,
  writePrivateJson,
} from './state.ts';
import {
  obtainAllTools,
  createProgressEstimator,
  type ToolProgress,
  type ToolName,
} from '../toolchain/index.ts';
import { withLock } from '../toolchain/lock.ts';

export interface SandboxProgress {
  readonly step: string;
  readonly state: 'running' | 'done';
  /** Optional detail about the step's progress. */
  readonly message?: string;
  readonly elapsedMs: number;
}

export interface StartSandboxOptions extends SandboxOptions {
  readonly home?: string;
  readonly onProgress?: (progress: SandboxProgress) => void;
  readonly signal?: AbortSignal;
  /** Receives tool download and build progress instead of `onProgress`, so it can be merged with other tools'. */
  readonly onToolProgress?: (progress: ToolProgress) => void;
  /** Overrides of the services to run, for tests. */
  readonly servers?: readonly SandboxService[];
  readonly workers?: readonly SandboxService[];
  readonly environment?: (state: SandboxState) => Promise<void>;
}

/** The servers that must be ready before each server starts. Servers not listed here start immediately. */
const DEPENDENCIES: Readonly<Record<string, readonly string[]>> = {
  front: ['moto', 's3'],
  // The zone proxy listens on an address that the AWS API proxy process (`front`) creates.
  'zone-proxy': ['front', 'temporal'],
};

/**
 * Starts all services and returns once they are ready. They keep running after the caller exits. On failure, everything is
 * taken down again. If the sandbox is already up, only its dead services are restarted.
 * @throws {SandboxError}
 */
export async function bringSandboxUp(options: StartSandboxOptions = {}): Promise<SandboxState> {
  const home = options.home ?? sandboxHome();
  assertHostRequirements(await readLocalSystemInfo(home), home);
  mkdirSync(home, { recursive: true, mode: 0o700 });
  return withLock(join(home, '.lock'), () => bringUp(home, options), { signal: options.signal });
}

async function bringUp(home: string, options: StartSandboxOptions): Promise<SandboxState> {
  const servers = options.servers ?? [...SANDBOX_SERVERS, zoneProxyService];
  const workers = options.workers ?? TEMPORAL_WORKER_PROCESSES;
  const run = new Startup(home, options, [...servers, ...workers]);
  const dead = restartableServices(home, [...servers, ...workers]);
  const wanted = dead ?? [...servers, ...workers];
  const tools = await run.step('tools', (report) => obtainTools(wanted, options, report));
  if (dead !== undefined) {
    for (const service of dead) await run.start(service, tools);
    return stateOf(home);
  }
  // Clean up first, in case an earlier sandbox was killed and its state file is gone.
  await stopSandboxWhileHoldingLock(home);
  try {
    await prepareSandbox(home, options);
    await run.startTogether(servers, tools);
    await run.step('environment', () => (options.environment ?? createSandboxEnvironment)(stateOf(home)));
    for (const service of workers) await run.start(service, tools);
    return stateOf(home);
  } catch (error) {
    await stopSandboxWhileHoldingLock(home);
    throw error;
  }
}

/**
 * Returns the dead services that can be restarted in a running sandbox, or undefined if no sandbox is running.
 * @throws {SandboxError} `already-up` if all services are running, or if a dead service lost the account's state
 */
function restartableServices(
  home: string,
  services: readonly SandboxService[],
): readonly SandboxService[] | undefined {
  const alive = readSandboxState(home)?.processes.filter(isAlive) ?? [];
  if (alive.length === 0) return undefined;
  const dead = services.filter(({ name }) => alive.every((process) => process.name !== name));
  const lost = dead.filter(({ outlived }) => outlived !== true);
  if (dead.length > 0 && lost.length === 0) return dead;
  const names = (all: readonly { readonly name: string }[]): string => all.map(({ name }) => name).join(', ');
  const ended = lost.length === 0 ? '' : ` except for ${names(lost)}, which cannot be restarted separately`;
  throw new SandboxError(
    'already-up',
    `Cannot start the sandbox in "${home}": it is already up (${names(alive)})${ended}; run: zonewright sandbox down`,
  );
}

function obtainTools(
  services: readonly SandboxService[],
  { signal, onToolProgress }: StartSandboxOptions,
  report: (message: string) => void,
): Promise<Partial<Record<ToolName, string>>> {
  const names = [...new Set(services.flatMap((service) => service.tools))];
  return obtainAllTools(names, {
    onProgress: onToolProgress ?? createProgressEstimator(report),
    ...(signal && { signal }),
  });
}

function stateOf(home: string): SandboxState {
  const state = readSandboxState(home);
  if (!state)
    throw new SandboxError(
      'start-failed',
      `Cannot read "${sandboxStatePath(home)}": the file was deleted while the sandbox was starting`,
    );
  return state;
}

/** One startup. Reports progress and records each started process in the state file. */
class Startup {
  readonly #home: string;
  readonly #options: StartSandboxOptions;
  /** The state file lists processes in this order, and `down` stops them in reverse. */
  readonly #order: readonly string[];

  constructor(home: string, options: StartSandboxOptions, services: readonly SandboxService[]) {
    this.#order = services.map(({ name }) => name);
    this.#home = home;
    this.#options = options;
  }

  async step<T>(step: string, body: (report: (message: string) => void) => Promise<T>): Promise<T> {
    const began = performance.now();
    const emit = (state: SandboxProgress['state'], message?: string) =>
      this.#options.onProgress?.({
        step,
        state,
        elapsedMs: performance.now() - began,
        ...(message !== undefined && { message }),
      });
    this.#options.signal?.throwIfAborted();
    emit('running');
    const result = await body((message) => emit('running', message));
    emit('done');
    return result;
  }

  /** Starts services concurrently. On failure, waits for all pending starts so that the caller can clean up. */
  async startTogether(
    services: readonly SandboxService[],
    tools: Partial<Record<ToolName, string>>,
  ): Promise<void> {
    const failed = new AbortController();
    const signal = AbortSignal.any([failed.signal, this.#options.signal ?? []].flat());
    const started = new Map<string, Promise<void>>();
    for (const service of services) {
      const needed = (DEPENDENCIES[service.name] ?? []).flatMap((name) => started.get(name) ?? []);
      started.set(
        service.name,
        Promise.all(needed).then(() => this.start(service, tools, signal)),
      );
    }
    try {
      await Promise.all(started.values());
    } catch (error) {
      failed.abort();
      await Promise.allSettled(started.values());
      throw error;
    }
  }

  start(
    service: SandboxService,
    tools: Partial<Record<ToolName, string>>,
    signal = this.#options.signal,
  ): Promise<void> {
    return this.step(service.name, async () => {
      const context: ServiceContext = { home: this.#home, state: stateOf(this.#home), tools };
      const running = await launchService(service, context);
      // Read again: other services may have been launched in the meantime.
      const state = stateOf(this.#home);
      const processes = [...state.processes.filter(({ name }) => name !== service.name), running].toSorted(
        (a, b) => this.#order.indexOf(a.name) - this.#order.indexOf(b.name),
      );
      writePrivateJson(sandboxStatePath(this.#home), { ...state, processes });
      await waitForServiceReady(service, running, context, signal);
    });
  }
}
