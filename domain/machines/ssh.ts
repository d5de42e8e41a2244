/** The SSH server. Both users and hosts authenticate with certificates. */
import { SSH_HOST_FILES } from '../pki/authorities.ts';
import { nodeName } from '../pki/facts.ts';
import type { Agent } from './agent.ts';

export const sshdAgent = {
  on: ['border', 'director', 'worker'],
  readsCertificatesOnce: true,
  certificates: {
    [SSH_HOST_FILES.id]: (host) => ({ authority: 'ssh-hosts', commonName: nodeName(host) }),
  },
  unit: {
    description: 'SSH for people whom the zone knows',
    type: 'exec',
    service: [
      'RuntimeDirectory=sshd',
      'ExecStart=/usr/sbin/sshd -D -f /etc/zonewright/sshd.conf',
      '# Who is at work stays when it is restarted.',
      'KillMode=process',
      'Restart=always',
      'RestartSec=1',
    ],
  },
} as const satisfies Agent;
