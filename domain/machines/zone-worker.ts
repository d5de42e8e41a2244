/** The zone's Temporal worker, which runs on the border: `workers/zone.ts`. */
import { z } from 'zod';
import { ROOT_USER } from '../discovery/access.ts';
import { zoneQueue } from '../queues.ts';
import { type Agent, type AgentMachine, type AgentSettings, nodeJsAgentExecStartLine } from './agent.ts';

/** The Kubernetes group of the border's Temporal worker. The first director binds it to `cluster-admin`. */
export const OPERATORS_GROUP = 'zonewright:operators';

const operator = ({ instanceId }: AgentMachine) => ({ commonName: `zonewright:border:${instanceId}` });

const settings = z.strictObject({
  temporalAddress: z.string().min(1),
  namespace: z.string().min(1),
  taskQueue: z.string().min(1),
  /** CA certificate (PEM) for verifying the Temporal server. */
  authority: z.string().min(1).optional(),
});
/** The Temporal connection and task queue of the worker. */
export const ZONE_WORKER_SETTINGS: AgentSettings<typeof settings> = {
  key: 'zoneWorker',
  schema: settings,
  of: ({ zone, temporal }) => ({
    temporalAddress: temporal.address,
    namespace: temporal.namespace,
    taskQueue: zoneQueue(zone),
    ...(temporal.authority === undefined ? {} : { authority: temporal.authority }),
  }),
};

export const zoneWorker = {
  on: ['border'],
  program: 'workers/zone-main.ts',
  user: { name: 'zonewright', description: 'Zone worker' },
  settings: ZONE_WORKER_SETTINGS,
  readsCertificatesOnce: true,
  certificates: {
    operator: (host) => ({ ...operator(host), authority: 'kubernetes', organization: OPERATORS_GROUP }),
    'operator-etcd-client': (host) => ({ ...operator(host), authority: 'etcd', file: 'etcd-client' }),
    'discovery-operator': () => ({ authority: 'discovery', commonName: ROOT_USER }),
  },
  unit: {
    description: 'Worker for what can only be done inside the zone',
    service: [
      'EnvironmentFile=-/etc/environment',
      '# A backup makes much that is soon forgotten; the less room there is for that, the less memory it takes.',
      'Environment=NODE_OPTIONS=--max-semi-space-size=4',
      nodeJsAgentExecStartLine('zone-worker'),
      '# Where backups are restored to prove them; nobody else may look into it.',
      'CacheDirectory=zonewright-worker',
      'CacheDirectoryMode=0700',
      'Restart=always',
      'RestartSec=5',
      '# The worker hands back its running work before it is killed.',
      'TimeoutStopSec=60',
      'NoNewPrivileges=yes',
    ],
  },
} as const satisfies Agent;
