/**
 * Log collection in a monitored zone. Machines and services send their logs to the border, where they can be searched
 * in one place, even after the machine or pod is gone.
 */
import type { Agent } from './agent.ts';
import { MONITORING_SETTINGS } from './monitoring.ts';

/** The write-only port to which machines send logs. */
export const LOG_INGEST_PORT = 19_532;
/** The port for querying the log store. No security group opens it, so users connect through a tunnel. */
export const LOG_STORE_PORT = 9_428;
/** The directory of container logs: `<namespace>_<pod>_<uid>/<container>/<start>.log`. */
export const POD_LOGS_DIR = '/var/log/pods';

/** The border that stores all logs of the zone, even if there are several borders. */
export const LOG_STORE_MACHINE = 'border-0';
const BORDER = `http://${LOG_STORE_MACHINE}.zone.local:${LOG_INGEST_PORT}/insert`;
const always = ['Restart=always', 'RestartSec=5', 'NoNewPrivileges=yes'];

const journalSender = {
  on: ['border', 'director', 'worker'],
  onlyIfTold: true,
  user: { name: 'zonewright-sender', description: 'Sends the journal' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: 'Sends the journal of this machine to the border',
    type: 'exec',
    service: [
      'SupplementaryGroups=systemd-journal',
      'StateDirectory=zonewright-sender',
      'ExecStart=/usr/local/lib/zonewright/journal-upload/systemd-journal-upload \\',
      `  --url=${BORDER}/journald --save-state=/var/lib/zonewright-sender/state`,
      ...always,
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;

const podLogs = {
  on: ['worker'],
  onlyIfTold: true,
  user: { name: 'zonewright-pod-logs', description: 'Sends what containers write' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: 'Sends what the containers of this node write to the border',
    type: 'exec',
    service: [
      'StateDirectory=zonewright-pod-logs',
      'ExecStart=/usr/local/bin/vlagent -httpListenAddr= -tmpDataPath=/var/lib/zonewright-pod-logs \\',
      `  -fileCollector.glob=${POD_LOGS_DIR}/*/*/*.log -fileCollector.refreshInterval=1s \\`,
      `  -remoteWrite.url=${BORDER}/native -remoteWrite.queues=1 -remoteWrite.maxDiskUsagePerURL=1GB \\`,
      '  -memory.allowedBytes=16MB -loggerLevel=WARN',
      ...always,
      '# The files are of root, and for nobody else to read.',
      'AmbientCapabilities=CAP_DAC_READ_SEARCH',
      'CapabilityBoundingSet=CAP_DAC_READ_SEARCH',
    ],
  },
} as const satisfies Agent;

const logStore = {
  on: ['border'],
  onlyIfTold: true,
  user: { name: 'zonewright-logs', description: 'Logs of machines and services' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: 'Logs of the zone',
    type: 'exec',
    service: [
      'StateDirectory=zonewright-logs',
      `ExecStart=/usr/local/bin/victoria-logs -httpListenAddr=:${LOG_STORE_PORT} \\`,
      '  -storageDataPath=/var/lib/zonewright-logs -retentionPeriod=30d -retention.maxDiskSpaceUsageBytes=4GB \\',
      '  -storage.minFreeDiskSpaceBytes=500MB \\',
      '  -journald.streamFields=_HOSTNAME,_SYSTEMD_UNIT -memory.allowedBytes=256MB -loggerLevel=WARN',
      ...always,
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;

const logGate = {
  on: ['border'],
  onlyIfTold: true,
  user: { name: 'haproxy' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: 'Takes in logs of machines, and shows them none',
    type: 'exec',
    service: [
      'EnvironmentFile=/etc/zonewright/node.env',
      'ExecStart=/usr/sbin/haproxy -db -f /usr/share/zonewright/monitoring/logs.cfg',
      ...always,
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;

export const LOG_AGENTS = {
  'journal-sender': journalSender,
  'pod-logs': podLogs,
  'log-store': logStore,
  'log-gate': logGate,
} as const satisfies Readonly<Record<string, Agent>>;
