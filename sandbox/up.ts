/** Starts the sandbox: chooses addresses, starts its processes and creates the environment's AWS resources. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { stopSandboxWhileHoldingLock } from './down.ts';
import { createSandboxEnvironment } from './environment.ts';
import { SandboxError } from './errors.ts';
import { prepareHost } from './host.ts';
import { LIGHT_SANDBOX } from './light.ts';
import { launchService, waitForServiceReady } from './launch.ts';
import { assertHostRequirements, readLocalSystemInfo } from './preflight.ts';
import { prepareSandbox, type SandboxOptions } from './prepare.ts';
import { isAlive } from './processes.ts';
import { TEMPORAL_WORKER_PROCESSES, zoneProxyService } from './own-processes.ts';
import { SANDBOX_SERVERS, type SandboxService, type ServiceContext } from './services.ts';
import {
  readSandboxState,
  sandboxHome,
  type SandboxProcess,
  type SandboxState,
  sandboxStatePath,
  writePrivateJson,
} from './state.ts';
import {
  createProgressEstimator,
  type ToolProgress,
  type ObtainOptions,
  obtainToolByName,
} from '../toolchain/index.ts';
import { withLock } from '../toolchain/lock.ts';

export interface SandboxProgress {
  readonly step: string;
  readonly state: 'running' | 'done';
  /** Optional detail about the step's progress. */
  readonly message?: string;
  readonly elapsedMs: number;
}

export interface StartSandboxOptions extends SandboxOptions, Partial<SandboxParts> {
  readonly home?: string;
  readonly onProgress?: (progress: SandboxProgress) => void;
  readonly signal?: AbortSignal;
  /** Receives tool download and build progress instead of `onProgress`, so it can be merged with other tools'. */
  readonly onToolProgress?: (progress: ToolProgress) => void;
  /** Called when the host has passed its checks, so that the caller can begin its own long downloads. */
  readonly onHostReady?: () => void;
}

/** What a sandbox consists of, in start order. Tests pass their own. */
interface SandboxParts {
  readonly servers: readonly SandboxService[];
  readonly environment: (state: SandboxState) => Promise<void>;
  readonly workers: readonly SandboxService[];
}

const FULL_SANDBOX: SandboxParts = {
  servers: [...SANDBOX_SERVERS, zoneProxyService],
  environment: createSandboxEnvironment,
  workers: TEMPORAL_WORKER_PROCESSES,
};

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
  const light = isLightSandbox(home) ?? options.light ?? false;
  assertHostRequirements(await readLocalSystemInfo(home), home, light);
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const all = { ...(light ? LIGHT_SANDBOX : FULL_SANDBOX), ...options, light };
  return withLock(join(home, '.lock'), () => bringUp(home, all), { signal: options.signal });
}

/** The live processes of a sandbox that has finished starting. */
function liveProcesses(home: string): readonly SandboxProcess[] {
  const state = readSandboxState(home);
  return state === undefined || state.starting ? [] : state.processes.filter(isAlive);
}

/** Whether the sandbox that runs in `home` is a light sandbox; undefined if no sandbox runs. */
export const isLightSandbox = (home: string): boolean | undefined =>
  liveProcesses(home).length === 0 ? undefined : stateOf(home).light !== undefined;

async function bringUp(home: string, options: StartSandboxOptions & SandboxParts): Promise<SandboxState> {
  const { servers, workers, environment } = options;
  const services = [...servers, ...workers];
  const run = new Startup(home, options, services);
  const dead = restartableServices(home, services);
  if (dead !== undefined) {
    for (const service of dead) await run.start(service);
    return stateOf(home);
  }
  if (options.light !== true) await prepareHost(home, run.toolOptions);
  // Clean up first, in case an earlier sandbox was killed and its state file is gone.
  await stopSandboxWhileHoldingLock(home);
  try {
    await prepareSandbox(home, options);
    options.onHostReady?.();
    await run.startAll(servers, () => environment(stateOf(home)), workers);
    const { starting: _starting, ...state } = stateOf(home);
    writePrivateJson(sandboxStatePath(home), state);
    return state;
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
  const alive = liveProcesses(home);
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
  readonly #failed = new AbortController();
  readonly #signal: AbortSignal;
  readonly toolOptions: ObtainOptions;

  constructor(home: string, options: StartSandboxOptions, services: readonly SandboxService[]) {
    this.#order = services.map(({ name }) => name);
    this.#home = home;
    this.#options = options;
    this.#signal = AbortSignal.any([this.#failed.signal, options.signal ?? []].flat());
    const began = performance.now();
    const report = (message: string): void =>
      options.onProgress?.({
        step: 'tools',
        state: 'running',
        message,
        elapsedMs: performance.now() - began,
      });
    this.toolOptions = {
      signal: this.#signal,
      onProgress: options.onToolProgress ?? createProgressEstimator(report),
    };
  }

  async #step(step: string, body: () => Promise<unknown>): Promise<void> {
    const began = performance.now();
    const emit = (state: SandboxProgress['state']): void =>
      this.#options.onProgress?.({ step, state, elapsedMs: performance.now() - began });
    this.#signal.throwIfAborted();
    emit('running');
    await body();
    emit('done');
  }

  /**
   * Starts each service as soon as its own tools and the services before it are ready. On failure, waits for all pending
   * work so that the caller can clean up.
   */
  async startAll(
    servers: readonly SandboxService[],
    createEnvironment: () => Promise<void>,
    workers: readonly SandboxService[],
  ): Promise<void> {
    const names = [...servers, ...workers].flatMap(({ tools }) => tools);
    const paths = names.map((name) => obtainToolByName(name, this.toolOptions));
    const tasks: Promise<unknown>[] = [...paths, this.#step('tools', () => Promise.all(paths))];
    const started = new Map<string, Promise<void>>();
    const startAfter = (service: SandboxService, needed: readonly Promise<void>[]): void => {
      const prepared = Promise.resolve(service.prepare?.(this.#signal));
      const ready = Promise.all([prepared, ...needed]).then(() => this.start(service));
      started.set(service.name, ready);
      tasks.push(prepared, ready);
    };
    for (const service of servers)
      startAfter(
        service,
        (DEPENDENCIES[service.name] ?? []).flatMap((name) => started.get(name) ?? []),
      );
    const environment = Promise.all(started.values()).then(() =>
      this.#step('environment', createEnvironment),
    );
    tasks.push(environment);
    for (const service of workers) startAfter(service, [environment]);
    try {
      await Promise.all(tasks);
    } catch (error) {
      this.#failed.abort();
      await Promise.allSettled(tasks);
      throw error;
    }
  }

  async start(service: SandboxService): Promise<void> {
    const paths = service.tools.map(async (name) => [name, await obtainToolByName(name, this.toolOptions)]);
    const tools: ServiceContext['tools'] = Object.fromEntries(await Promise.all(paths));
    return this.#step(service.name, async () => {
      const context: ServiceContext = { home: this.#home, state: stateOf(this.#home), tools };
      const running = await launchService(service, context);
      // Read again: other services may have been launched in the meantime.
      const state = stateOf(this.#home);
      const processes = [...state.processes.filter(({ name }) => name !== service.name), running].toSorted(
        (a, b) => this.#order.indexOf(a.name) - this.#order.indexOf(b.name),
      );
      writePrivateJson(sandboxStatePath(this.#home), { ...state, processes });
      await waitForServiceReady(service, running, context, this.#signal);
    });
  }
}
