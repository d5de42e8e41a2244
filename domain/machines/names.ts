/** The DNS server on a border. It serves `*.zone.local`, and forwards other queries from inside the zone. */
import { z } from 'zod';
import { dnsServerUser } from '../discovery/access.ts';
import type { Agent, AgentSettings } from './agent.ts';

const forwarding = z.strictObject({
  allow: z.array(z.string()).default([]),
  deny: z.array(z.string()).default([]),
});
/**
 * The external domains for which the border's DNS server forwards or refuses queries. An empty `allow` list allows all.
 */
export const DNS_FORWARDING_SETTINGS: AgentSettings<typeof forwarding> = {
  key: 'forwarding',
  schema: forwarding,
  of: ({ forwarding: { allow, deny } }) => ({ allow: [...new Set(allow)], deny: [...new Set(deny)] }),
};

export const dnsServerAgent = {
  on: ['border'],
  user: { name: 'zonewright-names', description: 'Name server' },
  settings: DNS_FORWARDING_SETTINGS,
  readsCertificatesOnce: true,
  certificates: {
    'discovery-names': (host) => {
      const user = dnsServerUser(host.instanceId);
      return { authority: 'discovery', commonName: user.name, user };
    },
  },
  unit: {
    description: 'Names of the zone',
    type: 'exec',
    service: [
      'ExecStart=/usr/local/bin/coredns -conf /etc/zonewright/names.corefile',
      'Restart=always',
      'RestartSec=1',
      'Environment=GOMEMLIMIT=64MiB',
      'OOMScoreAdjust=-900',
      'NoNewPrivileges=yes',
      'AmbientCapabilities=CAP_NET_BIND_SERVICE',
      'CapabilityBoundingSet=CAP_NET_BIND_SERVICE',
    ],
  },
} as const satisfies Agent;
