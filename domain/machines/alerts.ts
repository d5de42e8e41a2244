/** The Alertmanager agent on the border. */
import { z } from 'zod';
import type { Agent, AgentSettings } from './agent.ts';

const receivers = z.array(
  z.strictObject({
    webhook: z.string(),
    /** Limits the receiver to alerts of this severity. */
    severity: z.string().optional(),
  }),
);
export type AlertReceiver = z.output<typeof receivers>[number];

/** The Alertmanager receivers from the zone file. If there are none, the default configuration in the image applies. */
export const ALERT_SETTINGS: AgentSettings<typeof receivers> = {
  key: 'alerts',
  schema: receivers,
  of: ({ monitoring, alerts = [] }) => (monitoring ? [...alerts] : undefined),
};

export const ALERTMANAGER_FILES = {
  /** The default configuration in the image. */
  image: '/usr/share/zonewright/monitoring/alertmanager.yml',
  /** The configuration that the join agent writes. */
  config: '/etc/zonewright/alertmanager.yml',
  user: 'zonewright-alerts',
} as const;

export const alertmanager = {
  on: ['border'],
  onlyIfTold: true,
  user: { name: ALERTMANAGER_FILES.user, description: 'Alertmanager' },
  settings: ALERT_SETTINGS,
  unit: {
    description: 'Alertmanager of the zone',
    type: 'exec',
    service: [
      'StateDirectory=zonewright-alertmanager',
      'ExecStart=/usr/local/bin/alertmanager \\',
      `  --config.file=${ALERTMANAGER_FILES.config} \\`,
      '  --storage.path=/var/lib/zonewright-alertmanager --cluster.listen-address=',
      'Restart=always',
      'RestartSec=1',
      'NoNewPrivileges=yes',
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;
