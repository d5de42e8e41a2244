/**
 * The border agent that gives hosts without AWS credentials access to their zone store prefix: `agents/host-relay.ts`.
 */
import { z } from 'zod';
import { type Agent, nodeJsAgentExecStartLine } from './agent.ts';

export const HOST_RELAY_ADDRESS = { name: 'border.zone.local', port: 7444 };
/**
 * The file in which a host outside EC2 keeps its secret for the relay. It registers that secret using its join token.
 */
export const HOST_SECRET_PATH = '/etc/zonewright/host-secret';

/** Returns `{ hosts: true }` if the zone accepts hosts outside EC2, or else `{}`, for use in a machine's settings. */
export const externalHostsSetting = (zone: object): { readonly hosts?: true } =>
  'hosts' in zone && zone.hosts ? { hosts: true } : {};

export const externalHostRelayAgent = {
  on: ['border'],
  program: 'agents/host-relay.ts',
  settings: { key: 'hosts', schema: z.literal(true), of: ({ hosts }) => hosts },
  onlyIfTold: true,
  readsCertificatesOnce: true,
  certificates: {
    'host-relay': () => ({ authority: 'kubernetes', commonName: HOST_RELAY_ADDRESS.name, serves: true }),
  },
  unit: {
    description: 'Zone store for hosts that are not EC2',
    service: [
      "# Root without anything that it may: it has the role's credentials.",
      'CapabilityBoundingSet=',
      'NoNewPrivileges=yes',
      'EnvironmentFile=-/etc/environment',
      'Environment=NODE_OPTIONS=--max-old-space-size=96',
      nodeJsAgentExecStartLine('host-relay'),
      'Restart=always',
      'RestartSec=2',
    ],
  },
} as const satisfies Agent;
