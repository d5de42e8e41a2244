/** The agent that enforces NetworkPolicies on a worker node: `agents/network-policy.ts`. */
import { z } from 'zod';
import { type Agent, type AgentSettings, nodeJsAgentExecStartLine } from './agent.ts';

export const NETWORK_POLICY_AGENT = 'network-policy';
/** The Kubernetes group of the agents' client certificates. */
export const NETWORK_POLICY_GROUP = 'zonewright:network-policy';
export const NETWORK_POLICY_KUBECONFIG = '/etc/zonewright/network-policy.kubeconfig';

const schema = z.strictObject({
  /** The address ranges of the zone's machines, which can always reach the instances of services. */
  machineCidrs: z.array(z.cidrv4()).min(1),
});
export const NETWORK_POLICY_SETTINGS: AgentSettings<typeof schema> = {
  key: 'networkPolicy',
  schema,
  of: ({ networkPolicy }) => networkPolicy,
};

/**
 * Returns `{ networkPolicy: true }` for a machine that runs the agent, or else `{}`, for its certificate settings.
 *
 * @param zone the `kubernetes` section of a zone spec, or a machine configuration
 */
export const networkPolicySetting = (role: string, zone: object): { readonly networkPolicy?: true } =>
  role === 'worker' && 'networkPolicy' in zone && zone.networkPolicy ? { networkPolicy: true } : {};

export const networkPolicyAgent = {
  on: ['worker'],
  program: 'agents/network-policy.ts',
  onlyIfTold: true,
  settings: NETWORK_POLICY_SETTINGS,
  user: { name: 'zonewright-policy', description: 'NetworkPolicy agent' },
  certificates: {
    'network-policy': ({ instanceId }) => ({
      authority: 'kubernetes',
      commonName: `${NETWORK_POLICY_GROUP}:${instanceId}`,
      organization: NETWORK_POLICY_GROUP,
    }),
  },
  unit: {
    description: "Enforcement of NetworkPolicies for this node's pods",
    // After a boot the kernel has no rules, so pods must not start until the agent has loaded them.
    before: ['kubelet.service'],
    type: 'notify',
    service: [
      'NotifyAccess=all',
      'TimeoutStartSec=infinity',
      'AmbientCapabilities=CAP_NET_ADMIN',
      'CapabilityBoundingSet=CAP_NET_ADMIN',
      'NoNewPrivileges=yes',
      'RuntimeDirectory=zonewright-policy',
      'Environment=NODE_OPTIONS=--max-old-space-size=256',
      nodeJsAgentExecStartLine('network-policy'),
      'Restart=always',
      'RestartSec=1',
      'OOMScoreAdjust=-900',
    ],
  },
} as const satisfies Agent;
