/** The agent that copies a director's audit log to the zone store. */
import { z } from 'zod';
import { type Agent, type AgentSettings, nodeJsAgentExecStartLine } from './agent.ts';

/** Where the API server writes and rotates its audit log. */
export const AUDIT_LOG_FOLDER = '/var/log/kubernetes';
/** Name of the metric for when the zone store last had all of a director's audit events. */
export const AUDIT_UPLOADED_METRIC = 'zonewright_audit_log_uploaded_timestamp_seconds';

const settings = z.strictObject({});
const AUDIT_LOG_SETTINGS: AgentSettings<typeof settings> = {
  key: 'auditLog',
  schema: settings,
  of: ({ auditLog }) => (auditLog ? {} : undefined),
};

export const auditLogAgent = {
  on: ['director'],
  onlyIfTold: true,
  program: 'agents/audit-log.ts',
  settings: AUDIT_LOG_SETTINGS,
  unit: {
    description: "Copies the API server's audit log to the zone store",
    service: [
      'EnvironmentFile=-/etc/environment',
      'Environment=NODE_OPTIONS=--max-old-space-size=128',
      'StateDirectory=zonewright-audit-log',
      nodeJsAgentExecStartLine('audit-log'),
      'Restart=always',
      'RestartSec=5',
      '# The last upload must not hold up a shutdown.',
      'TimeoutStopSec=10',
      'NoNewPrivileges=yes',
      "# Runs as root for the instance credentials, and reads the files of the API server's user.",
      'CapabilityBoundingSet=CAP_DAC_READ_SEARCH',
    ],
  },
} as const satisfies Agent;
