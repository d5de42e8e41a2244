/** zonewright's own processes in a sandbox: the Temporal workers and the zone proxy. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CODE_ROOT, modulePath } from '../bin/installation.ts';
import { runCommand } from '../toolchain/run.ts';
import { speedUpProfile, SIMULATED_AWS_PROFILES } from './aws/proxy/profiles.ts';
import { isTcpReady } from './probes.ts';
import type { SandboxService, ServiceContext } from './services.ts';
import { logFolder, readSandboxProxySettings } from './state.ts';

const WORKERS = modulePath('workers/main.ts');
/** Worker timeouts that match the sandbox's AWS profile. Variables set by the user take precedence. */
const timeoutEnvironment = (home: string) => {
  const { aws, speed } = readSandboxProxySettings(home);
  const { windowMs } = speedUpProfile(SIMULATED_AWS_PROFILES[aws], speed);
  return {
    ZONEWRIGHT_CONSISTENCY_WINDOW_MS: process.env['ZONEWRIGHT_CONSISTENCY_WINDOW_MS'] ?? String(windowMs),
    ZONEWRIGHT_REQUEST_TIMEOUT_MS: process.env['ZONEWRIGHT_REQUEST_TIMEOUT_MS'] ?? '8000',
    ZONEWRIGHT_LONGEST_REQUEST_MS: process.env['ZONEWRIGHT_LONGEST_REQUEST_MS'] ?? '8000',
    ZONEWRIGHT_POLL_MS: process.env['ZONEWRIGHT_POLL_MS'] ?? '500',
  };
};
/** Node flag that shrinks V8's young generation. It saves 50 MB, because module loading creates much garbage. */
const SMALL_HEAP_FLAG = '--max-semi-space-size=4';

/** The readiness probe of a process that runs Temporal workers. */
export const hasLoggedReady =
  (name: string) =>
  async ({ home }: ServiceContext): Promise<boolean> =>
    readFileSync(join(logFolder(home), `${name}.log`), 'utf8').includes('worker ready');

/** A process that runs every Temporal worker. Only one process of a sandbox can serve metrics: there is one port. */
export const temporalWorkerService = (
  name: string,
  { metrics }: { readonly metrics: boolean },
): SandboxService => ({
  name,
  tools: [],
  prepare: (signal) =>
    runCommand(process.execPath, [modulePath('workers/bundle.ts')], { cwd: CODE_ROOT, signal }),
  launch: ({ home, state }) => ({
    command: process.execPath,
    args: [SMALL_HEAP_FLAG, WORKERS, '--take-over', ...(metrics ? ['--metrics', state.workerMetrics] : [])],
    env: { ...timeoutEnvironment(home), ZONEWRIGHT_CONTEXT: 'sandbox', ZONEWRIGHT_SANDBOX_HOME: home },
    listens: metrics ? [state.workerMetrics] : [],
  }),
  ready: hasLoggedReady(name),
  outlived: true,
});

const ZONE_PROXY = modulePath('workers/zone-proxy.ts');
/** The zone proxy process, which is the only way for sandbox machines to reach Temporal. */
export const zoneProxyService: SandboxService = {
  name: 'zone-proxy',
  tools: [],
  launch: ({ home, state }) => ({
    command: process.execPath,
    args: [SMALL_HEAP_FLAG, ZONE_PROXY],
    env: { ZONEWRIGHT_CONTEXT: 'sandbox', ZONEWRIGHT_SANDBOX_HOME: home },
    listens: [state.zoneProxy],
  }),
  ready: ({ state }) => isTcpReady(state.zoneProxy),
  outlived: true,
};

/** The Temporal worker processes. They start after the environment's bucket, hosted zone and roles exist. */
export const TEMPORAL_WORKER_PROCESSES: readonly SandboxService[] = existsSync(WORKERS)
  ? [temporalWorkerService('workers', { metrics: true })]
  : [];
