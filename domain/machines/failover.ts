/** The agent that restarts the instances of an unreachable worker node elsewhere: `agents/failover.ts`. */
import { type Agent, nodeJsAgentExecStartLine } from './agent.ts';

export const failoverAgent = {
  on: ['director'],
  program: 'agents/failover.ts',
  user: { name: 'kube' },
  unit: {
    description: 'Restarts the service instances of unreachable nodes elsewhere',
    after: ['kube-apiserver.service'],
    service: [
      'Environment=NODE_OPTIONS=--max-old-space-size=128',
      nodeJsAgentExecStartLine('failover'),
      'Restart=always',
      'RestartSec=2',
      'NoNewPrivileges=yes',
    ],
  },
} as const satisfies Agent;
