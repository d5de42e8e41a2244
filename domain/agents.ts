/**
 * The agents that run on a zone's machines besides Kubernetes and etcd. Each entry defines the agent's program in the
 * bundle, its systemd unit and system user in the image, its certificates, its user in the discovery etcd and its
 * section of `machine.json`. The join agent starts the others from this table.
 */
import { type Agent, type AgentCertificate, nodeJsAgentExecStartLine } from './machines/agent.ts';
import { auditLogAgent } from './machines/audit-log.ts';
import { credentialsAgent } from './machines/credentials.ts';
import { failoverAgent } from './machines/failover.ts';
import { haproxy, nodeRouter } from './machines/haproxy.ts';
import { externalHostRelayAgent } from './machines/host-relay.ts';
import { httpsAgent } from './machines/https.ts';
import { LOG_AGENTS } from './machines/logs.ts';
import { MONITORING_AGENTS } from './machines/monitoring.ts';
import { dnsServerAgent } from './machines/names.ts';
import { networkPolicyAgent } from './machines/network-policy.ts';
import { signInAgent } from './machines/sign-in.ts';
import { sshdAgent } from './machines/ssh.ts';
import { SUPERVISED } from './machines/supervision.ts';
import { zoneWorker } from './machines/zone-worker.ts';
import { nodeUser, routingTableWriterEtcdUser, routerUser, type DiscoveryUser } from './discovery/access.ts';
import { nodeName } from './pki/facts.ts';
import { awsRolesAgent } from './machines/aws-roles.ts';
import { ingressAgent } from './machines/ingress.ts';

const discoveryCertificate = (user: DiscoveryUser): AgentCertificate => ({
  authority: 'discovery',
  commonName: user.name,
  user,
});

export const AGENTS = {
  join: {
    on: 'every boot',
    program: 'agents/join.ts',
    unit: {
      description: 'Join of this machine to its zone',
      after: ['cloud-init.service'],
      type: 'exec',
      service: [
        'RemainAfterExit=yes',
        'EnvironmentFile=-/etc/environment',
        nodeJsAgentExecStartLine('join'),
        'Restart=on-failure',
        'RestartSec=5',
        'StandardOutput=journal+console',
        'StandardError=journal+console',
      ],
    },
  },
  'api-proxy': {
    on: ['worker', 'border'],
    first: true,
    user: { name: 'haproxy' },
    unit: {
      description: "Way to the zone's API servers",
      type: 'exec',
      service: [
        'ExecStart=/usr/sbin/haproxy -db -f /etc/zonewright/api-proxy.cfg',
        'Restart=always',
        'RestartSec=1',
        'LimitNOFILE=8192',
        'OOMScoreAdjust=-900',
        'NoNewPrivileges=yes',
      ],
    },
  },
  ssh: sshdAgent,
  presence: {
    on: ['worker'],
    program: 'agents/presence.ts',
    certificates: {
      'discovery-node': (host) => discoveryCertificate(nodeUser(nodeName(host), host.isRouting)),
    },
    unit: {
      description: "Presence of this node's service instances",
      after: ['kubelet.service'],
      service: [
        "# Reads the kubelet's own key and has systemd start units: both are root's, who may do nothing else here.",
        'CapabilityBoundingSet=',
        'NoNewPrivileges=yes',
        '# For the files and the socket of a router on this node.',
        'SupplementaryGroups=zonewright-router',
        'EnvironmentFile=/etc/zonewright/node.env',
        'Environment=NODE_OPTIONS=--max-old-space-size=128',
        nodeJsAgentExecStartLine('presence'),
        ...SUPERVISED,
        'Restart=always',
        'RestartSec=1',
        'OOMScoreAdjust=-900',
      ],
    },
  },
  credentials: credentialsAgent,
  'network-policy': networkPolicyAgent,
  border: {
    on: ['border'],
    program: 'agents/border.ts',
    user: { name: 'zonewright-router', description: 'Projector and router agent' },
    certificates: {
      'discovery-projector': ({ instanceId }) => discoveryCertificate(routingTableWriterEtcdUser(instanceId)),
      'discovery-router': ({ instanceId }) => discoveryCertificate(routerUser(instanceId)),
    },
    unit: {
      name: 'border-agent',
      description: 'Projector of services and agent of the router',
      service: [
        'StateDirectory=zonewright-router',
        'StateDirectoryMode=0750',
        'EnvironmentFile=/etc/zonewright/node.env',
        'Environment=NODE_OPTIONS=--max-old-space-size=128',
        nodeJsAgentExecStartLine('border'),
        ...SUPERVISED,
        'Restart=always',
        'RestartSec=1',
        'NoNewPrivileges=yes',
        'CapabilityBoundingSet=',
      ],
    },
  },
  haproxy,
  'node-router': nodeRouter,
  https: httpsAgent,
  ingress: ingressAgent,
  'sign-in': signInAgent,
  'host-relay': externalHostRelayAgent,
  names: dnsServerAgent,
  'zone-worker': zoneWorker,
  'audit-log': auditLogAgent,
  'aws-roles': awsRolesAgent,
  failover: failoverAgent,
  ...MONITORING_AGENTS,
  ...LOG_AGENTS,
} as const satisfies Readonly<Record<string, Agent>>;
