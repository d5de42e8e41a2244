/** Defines the processes that `zonewright serve` runs. */
import { join } from 'node:path';
import { modulePath } from '../../bin/installation.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { parseAddress, type ListenAddress, answersHttp2 } from './addresses.ts';
import { dataFolder } from './data-folder.ts';
import type { ProcessDefinition } from './supervised-process.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import { acceptsConnections } from '../../connections/tcp.ts';

export interface ServeSettings {
  readonly context: ZonewrightContext;
  /** The `address:port` of the health endpoint. */
  readonly health: string;
  /** The `address:port` of the metrics about operations and zones. */
  readonly metrics: string;
  /** The `address:port` of the Temporal worker's own metrics. */
  readonly workerMetrics: string;
  /** The notification config file. Without one, no notifications are sent. */
  readonly notifyFile: string | undefined;
  readonly slack: boolean;
}

const DYNAMIC_CONFIG = [
  'frontend.ListWorkersEnabled=true',
  'frontend.WorkerHeartbeatsEnabled=true',
  // The version is pinned, so there is no reason to ask Temporal's makers for a newer one.
  'frontend.enableServerVersionCheck=false',
  'history.workflowIdReuseMinimalInterval="0s"',
];

/** What an embedded Temporal needs of a context. */
type TemporalSettings = Pick<ZonewrightContext, 'name' | 'temporal' | 'environment'>;

const temporalAddress = ({ temporal }: TemporalSettings): ListenAddress => ({
  setting: '"temporal.address"',
  address: temporal.address,
});

/** The embedded Temporal serves its UI only if `temporal.ui` is a loopback URL, because the UI has no login. */
function temporalUiAddress({ temporal }: TemporalSettings): ListenAddress | undefined {
  const [, address] = /^http:\/\/((?:127\.[\d.]+|localhost):\d+)\/?$/.exec(temporal.ui ?? '') ?? [];
  return address === undefined ? undefined : { setting: '"temporal.ui"', address };
}

/** The addresses on which `serve` and its processes listen. */
export function listenAddresses({ context, health, metrics, workerMetrics }: ServeSettings): ListenAddress[] {
  const { temporal, zoneProxy } = context;
  return [
    { setting: '--health', address: health },
    { setting: '--metrics', address: metrics },
    { setting: '--worker-metrics', address: workerMetrics },
    ...(zoneProxy?.listen === undefined
      ? []
      : [{ setting: '"zoneProxy.listen"', address: zoneProxy.listen }]),
    ...(zoneProxy?.users === undefined
      ? []
      : [{ setting: '"zoneProxy.users.listen"', address: zoneProxy.users.listen }]),
    ...(temporal.embedded ? [temporalAddress(context), temporalUiAddress(context) ?? []].flat() : []),
  ];
}

/** This process's environment for the given context. By default it omits the Slack bot's credentials. */
function environmentFor({ name }: TemporalSettings, keepSlackSecrets = false): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([variable]) => keepSlackSecrets || !/^SLACK_(BOT_TOKEN|APP_TOKEN|SIGNING_SECRET)/.test(variable),
  );
  return { ...Object.fromEntries(inherited), ZONEWRIGHT_CONTEXT: name };
}

const databaseFlags = ({ name }: TemporalSettings): string[] => [
  `--db-filename=${join(dataFolder(name), 'temporal.db')}`,
  '--sqlite-pragma=journal_mode=wal',
  // A step that Temporal has acknowledged must survive a power failure, or its undo would be lost.
  '--sqlite-pragma=synchronous=full',
];

/** These trade speed for memory. A context without zones runs on a control-plane node, where memory is scarce. */
const SMALL_GO_HEAP = { GOGC: '25' };
const SMALL_NODE_HEAP = ['--optimize-for-size'];
const SMALL_MALLOC = { MALLOC_ARENA_MAX: '2' };

/**
 * @param program the path of the `temporal` CLI
 * @param database `memory` for a server whose state ends with it
 */
export function embeddedTemporalProcess(
  context: TemporalSettings,
  program: string,
  database: 'file' | 'memory' = 'file',
): ProcessDefinition {
  const frontend = parseAddress(temporalAddress(context));
  const uiAddress = temporalUiAddress(context);
  const ui = uiAddress && parseAddress(uiAddress);
  return {
    name: 'temporal',
    command: [
      program,
      'server',
      'start-dev',
      `--ip=${frontend.host}`,
      `--port=${frontend.port}`,
      ...(ui === undefined ? ['--headless'] : [`--ui-ip=${ui.host}`, `--ui-port=${ui.port}`]),
      '--log-level=error',
      ...(database === 'file' ? databaseFlags(context) : []),
      ...DYNAMIC_CONFIG.map((setting) => `--dynamic-config-value=${setting}`),
    ],
    env: { ...(isBackupOnlyContext(context) && SMALL_GO_HEAP), ...environmentFor(context) },
    ready: () => acceptsConnections(frontend),
    isAlive: () => answersHttp2(frontend),
  };
}

const node = (source: string, ...args: string[]): string[] => [process.execPath, modulePath(source), ...args];
const cli = (...args: string[]): string[] => node('clients/cli/main.ts', ...args);

/** The processes without which no operation can run. */
export function essentialProcesses({ context, workerMetrics }: ServeSettings): ProcessDefinition[] {
  const env = environmentFor(context);
  const worker = {
    name: 'worker',
    // `serve` runs one release at a time, so its version must become the current one after a downgrade too.
    command: [
      process.execPath,
      ...(isBackupOnlyContext(context) ? SMALL_NODE_HEAP : []),
      modulePath('workers/main.ts'),
      '--take-over',
      '--attached',
      `--metrics=${workerMetrics}`,
    ],
    env: isBackupOnlyContext(context) ? { ...SMALL_MALLOC, ...env } : env,
    ready: /worker ready/,
  };
  const proxy = {
    name: 'zone-proxy',
    command: node('workers/zone-proxy.ts'),
    env,
    ready: /zone proxy ready/,
  };
  return context.zoneProxy === undefined ? [worker] : [worker, proxy];
}

/** The processes whose failure must not stop operations, as when Slack is unreachable. */
export function auxiliaryProcesses({
  context,
  metrics,
  notifyFile,
  slack,
}: ServeSettings): ProcessDefinition[] {
  const env = environmentFor(context);
  const processes: ProcessDefinition[] = [];
  // Without zones, `serve` runs metrics and notifications in its own process: see `monitoring.ts`.
  const hasZones = !isBackupOnlyContext(context);
  if (hasZones)
    processes.push({
      name: 'metrics',
      command: cli('metrics', 'serve', `--listen=${metrics}`),
      env,
      ready: /^metrics of /,
    });
  if (hasZones && notifyFile !== undefined)
    processes.push({
      name: 'notify',
      command: cli('notify', 'serve', `--file=${notifyFile}`),
      // The config file can name any variable as the source of a secret.
      env: environmentFor(context, true),
      ready: /^sending notifications /,
    });
  if (slack)
    processes.push({
      name: 'slack',
      command: cli('slack', 'serve'),
      env: {
        ...environmentFor(context, true),
        AWS_PROFILE: env['ZONEWRIGHT_SLACK_AWS_PROFILE'] ?? env['AWS_PROFILE'],
      },
      // With a revoked token, frequent restarts would use up a small instance's CPU credits.
      maxRestartDelayMs: 300_000,
      ready: /^the Slack bot is listening /,
    });
  return processes;
}
