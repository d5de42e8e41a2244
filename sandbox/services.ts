/** Defines the sandbox's long-running server processes, in start order. */
import { join } from 'node:path';
import { modulePath } from '../bin/installation.ts';
import { isTcpReady, isHttpReady } from './probes.ts';
import { readSandboxProxySettings, type SandboxState } from './state.ts';
import type { ToolName } from '../toolchain/index.ts';
import { versitygwStoreArguments } from '../toolchain/versitygw.ts';

export interface LaunchCommand {
  readonly command: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly listens?: readonly string[];
}

export interface ServiceContext {
  readonly home: string;
  readonly state: SandboxState;
  readonly tools: Readonly<Partial<Record<ToolName, string>>>;
}

export interface SandboxService {
  readonly name: string;
  /** The external programs that the service needs. It starts once they are downloaded or built. */
  readonly tools: readonly ToolName[];
  /** Work that needs no other service, and so is done while the service waits to start. */
  readonly prepare?: (signal: AbortSignal) => Promise<unknown>;
  launch(context: ServiceContext): LaunchCommand;
  /** Readiness probe. Default: the service is ready as soon as it runs. */
  readonly ready?: (context: ServiceContext) => Promise<boolean>;
  /** Default: ten minutes. */
  readonly readyTimeoutMs?: number;
  /** True if its state survives a crash, so it can be restarted in a running sandbox. */
  readonly outlived?: true;
}

const tool = ({ tools }: ServiceContext, name: ToolName): string => {
  const path = tools[name];
  if (path === undefined)
    throw new TypeError(
      `Cannot launch "${name}": expected the sandbox service that runs this program to list it in "tools"`,
    );
  return path;
};

const emulator: SandboxService = {
  name: 'moto',
  tools: ['moto'],
  launch: (context) => {
    const { hostname, port, host } = new URL(readSandboxProxySettings(context.home).motoUrl);
    return { command: tool(context, 'moto'), args: ['-H', hostname, '-p', port], listens: [host] };
  },
  ready: ({ home }) => isHttpReady(`${readSandboxProxySettings(home).motoUrl}/moto-api/`),
};

export const s3Server: SandboxService = {
  name: 's3',
  tools: ['versitygw'],
  launch: (context) => {
    const front = readSandboxProxySettings(context.home);
    const { host } = new URL(front.s3Url);
    return {
      command: tool(context, 'versitygw'),
      args: [
        '--port',
        host,
        '--region',
        context.state.region,
        '--quiet',
        ...versitygwStoreArguments(context.home),
      ],
      env: { ROOT_ACCESS_KEY: front.s3RootAccessKey, ROOT_SECRET_KEY: front.s3RootSecretKey },
      listens: [host],
    };
  },
  ready: ({ home }) => isTcpReady(new URL(readSandboxProxySettings(home).s3Url).host),
  outlived: true,
};

const front: SandboxService = {
  name: 'front',
  tools: ['debian-packages', 'base-root', 'coredns', 'unbound'],
  launch: ({ home, state }) => ({
    command: process.execPath,
    args: [modulePath('sandbox/aws-proxy.ts'), home],
    listens: [new URL(state.awsEndpoint).host],
  }),
  ready: ({ state }) => isHttpReady(`${state.awsEndpoint}/_sandbox/health`),
};

const SEARCH_ATTRIBUTES = ['ZonewrightZone', 'ZonewrightState', 'ZonewrightOperation', 'ZonewrightActor'];
const DYNAMIC_CONFIG = [
  'frontend.ListWorkersEnabled=true',
  'frontend.WorkerHeartbeatsEnabled=true',
  'history.workflowIdReuseMinimalInterval="0s"',
];

export const temporal: SandboxService = {
  name: 'temporal',
  tools: ['temporal'],
  launch: (context) => {
    const { home, state } = context;
    const [host = '', port = ''] = state.temporalAddress.split(':');
    const ui = new URL(state.temporalUi);
    return {
      command: tool(context, 'temporal'),
      args: [
        'server',
        'start-dev',
        '--ip',
        host,
        '--port',
        port,
        '--ui-ip',
        ui.hostname,
        '--ui-port',
        ui.port,
        '--namespace',
        state.namespace,
        '--log-level',
        'warn',
        '--db-filename',
        join(home, 'temporal.db'),
        // Without the write-ahead log 50 workflows at once do not finish.
        '--sqlite-pragma',
        'journal_mode=wal',
        '--sqlite-pragma',
        'synchronous=normal',
        ...SEARCH_ATTRIBUTES.flatMap((name) => ['--search-attribute', `${name}=Keyword`]),
        ...DYNAMIC_CONFIG.flatMap((setting) => ['--dynamic-config-value', setting]),
      ],
      listens: [state.temporalAddress, ui.host],
    };
  },
  ready: async ({ state }) =>
    (await isTcpReady(state.temporalAddress)) &&
    isHttpReady(`${state.temporalUi}/api/v1/namespaces/${state.namespace}`),
  outlived: true,
};

/** The sandbox's servers. They start before the environment's bucket, hosted zone and roles are created. */
export const SANDBOX_SERVERS: readonly SandboxService[] = [emulator, s3Server, front, temporal];
