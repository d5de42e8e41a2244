/** The agent that manages the keys and certificates of services on a worker node: `agents/credentials.ts`. */
import { type Agent, nodeJsAgentExecStartLine } from './agent.ts';

export const credentialsAgent = {
  on: ['worker'],
  program: 'agents/credentials.ts',
  unit: {
    description: "Credentials of this node's services",
    after: ['kubelet.service'],
    service: [
      '# Root without most of what it may: it gives keys to the users that containers run as.',
      'CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER',
      'NoNewPrivileges=yes',
      'EnvironmentFile=-/etc/environment',
      'EnvironmentFile=/etc/zonewright/node.env',
      'Environment=NODE_OPTIONS=--max-old-space-size=96',
      nodeJsAgentExecStartLine('credentials'),
      'Restart=always',
      'RestartSec=1',
    ],
  },
} as const satisfies Agent;
