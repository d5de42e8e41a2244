/** What opens to a host without credentials of AWS its own prefix of the zone store, on a border: `agents/host-relay.ts`. */
import { z } from 'zod';
import { type Agent, node } from './agent.ts';

export const RELAY = { name: 'border.zone.local', port: 7444 };
/** On a host: what it has made and given its token for. */
export const HOST_SECRET = '/etc/zonewright/host-secret';

/** As a fact from which certificates follow: nothing in zones without hosts. */
export const hostsFact = (zone: object): { readonly hosts?: true } =>
  'hosts' in zone && zone.hosts ? { hosts: true } : {};

export const hostRelay = {
  on: ['border'],
  program: 'agents/host-relay.ts',
  settings: { key: 'hosts', schema: z.literal(true), of: ({ hosts }) => hosts },
  onlyIfTold: true,
  readsCertificatesOnce: true,
  certificates: { 'host-relay': () => ({ authority: 'kubernetes', commonName: RELAY.name, serves: true }) },
  unit: {
    description: 'Zone store for hosts that are not EC2',
    service: [
      "# Root without anything that it may: it has the role's credentials.",
      'CapabilityBoundingSet=',
      'NoNewPrivileges=yes',
      'EnvironmentFile=-/etc/environment',
      'Environment=NODE_OPTIONS=--max-old-space-size=96',
      node('host-relay'),
      'Restart=always',
      'RestartSec=2',
    ],
  },
} as const satisfies Agent;
