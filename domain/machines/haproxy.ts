/** The routers (HAProxy): one on each border, and optionally one on each worker node. */
import { z } from 'zod';
import type { Agent, AgentSettings } from './agent.ts';
import { SHUTDOWN_TIMEOUT_SECONDS } from './shutdown.ts';
import { signInAgent } from './sign-in.ts';
import { SUPERVISED } from './supervision.ts';

const FOLDER = '/var/lib/zonewright-router';
/** The path of HAProxy's configuration file, which the agent that manages the router writes. */
export const ROUTER_CONFIG_PATH = `${FOLDER}/haproxy.cfg`;
export const ROUTER_INGRESS_FOLDER = `${FOLDER}/ingress`;
export const ROUTER_SOCKET_DIR = '/run/zonewright-haproxy';
/** The program in the agents' bundle that feeds systemd's watchdog while HAProxy responds. */
export const HAPROXY_WATCHDOG = 'haproxy-watchdog.py';

const user = { name: 'zonewright-haproxy', description: 'Router' } as const;

const GROUP = [
  '# The agent writes the configuration and asks the master; it is of the same group.',
  'Group=zonewright-router',
  'UMask=0007',
  'RuntimeDirectory=zonewright-haproxy',
  'RuntimeDirectoryMode=0751',
];
const RUN = [
  '# The agent writes one before it does anything else.',
  `ExecStartPre=/bin/sh -c 'until test -s ${ROUTER_CONFIG_PATH}; do sleep 0.1; done'`,
  `ExecStart=/usr/sbin/haproxy -Ws -f ${ROUTER_CONFIG_PATH} \\\n  -S ${ROUTER_SOCKET_DIR}/master.sock,mode,660`,
  `ExecStartPost=/usr/bin/python3 -I -S /usr/local/lib/zonewright/agents/${HAPROXY_WATCHDOG} ${ROUTER_SOCKET_DIR}/master.sock 5`,
  ...SUPERVISED,
  'KillMode=mixed',
  'SuccessExitStatus=143',
  'Restart=always',
  'RestartSec=100ms',
  'LimitNOFILE=65536',
  'OOMScoreAdjust=-900',
  'NoNewPrivileges=yes',
  'AmbientCapabilities=CAP_NET_BIND_SERVICE',
  'CapabilityBoundingSet=CAP_NET_BIND_SERVICE',
];

/** The router on a border. The border agent writes its configuration. */
export const haproxy = {
  on: ['border'],
  user,
  unit: {
    description: "Router of the zone's services",
    after: ['zonewright-border-agent.service'],
    wants: ['zonewright-border-agent.service'],
    type: 'notify',
    service: [
      ...GROUP,
      "# For the sockets between the router and what signs people in, which is let into this folder and to no other's socket.",
      `SupplementaryGroups=${signInAgent.user.name}`,
      ...RUN,
    ],
  },
} as const satisfies Agent;

const everyNode = z.literal(true);
/** The setting that enables a router on each worker node. */
export const NODE_ROUTER_SETTINGS: AgentSettings<typeof everyNode> = {
  key: 'router',
  schema: everyNode,
  of: ({ router }) => (router === 'every-node' ? true : undefined),
};

/**
 * The router (HAProxy) on a worker node, for traffic inside the zone. The node's service registration agent configures
 * it.
 */
export const nodeRouter = {
  on: ['worker'],
  onlyIfTold: true,
  settings: NODE_ROUTER_SETTINGS,
  user,
  unit: {
    description: "This node's router of the zone's services",
    type: 'notify',
    service: [
      ...GROUP,
      '# What the agent writes there is to be read by this group.',
      `StateDirectory=${FOLDER.replace('/var/lib/', '')}`,
      'StateDirectoryMode=2770',
      ...RUN,
      '# Pods that end with their machine still ask others meanwhile.',
      `ExecStop=+/bin/sh -c 'test "$$(systemctl is-system-running)" != stopping || while systemctl is-active zonewright-pods.service | grep -qxE "active|deactivating"; do sleep 0.2; done'`,
      `TimeoutStopSec=${SHUTDOWN_TIMEOUT_SECONDS}`,
    ],
  },
} as const satisfies Agent;
