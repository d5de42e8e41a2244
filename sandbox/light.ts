/** The light sandbox, which needs no root: Temporal, S3 and one zone without machines, all on loopback. */
import { modulePath } from '../bin/installation.ts';
import { createZoneStore } from './environment.ts';
import { hasLoggedReady, TEMPORAL_WORKER_PROCESSES } from './own-processes.ts';
import { isTcpReady } from './probes.ts';
import { s3Server, temporal, type SandboxService } from './services.ts';

const awsEndpoint: SandboxService = {
  name: 'aws',
  tools: [],
  launch: ({ home, state }) => ({
    command: process.execPath,
    args: [modulePath('sandbox/light-aws.ts'), home],
    listens: [new URL(state.awsEndpoint).host],
  }),
  ready: ({ state }) => isTcpReady(new URL(state.awsEndpoint).host),
  outlived: true,
};

const hollowZone: SandboxService = {
  name: 'zone',
  tools: [
    'etcd',
    'etcdutl',
    'haproxy',
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
    'kubectl',
  ],
  launch: ({ home, state }) => ({
    command: process.execPath,
    args: [modulePath('sandbox/hollow-zone/main.ts'), home],
    env: { HOLLOW_LOG: '1' },
    listens: [`127.0.0.1:${state.light?.routerPort}`],
  }),
  ready: hasLoggedReady('zone'),
};

export const LIGHT_SANDBOX = {
  servers: [s3Server, awsEndpoint, temporal],
  environment: createZoneStore,
  workers: [hollowZone, ...TEMPORAL_WORKER_PROCESSES],
} as const;
