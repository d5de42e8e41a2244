/** Optional monitoring agents: Prometheus and Alertmanager on the border, and an exporter on every machine. */
import { z } from 'zod';
import type { Agent, AgentMachine, AgentSettings } from './agent.ts';
import { alertmanager } from './alerts.ts';

const enabled = z.literal(true);
export const MONITORING_SETTINGS: AgentSettings<typeof enabled> = {
  key: 'monitoring',
  schema: enabled,
  of: ({ monitoring }) => (monitoring === true ? true : undefined),
};

/** Whether monitoring is enabled in a zone spec or a machine configuration. */
export const isMonitored = (zone: object): boolean => 'monitoring' in zone && zone.monitoring === true;

/**
 * Returns `{ monitoring: true }` if the zone has monitoring, or else `{}`, for use in a machine's certificate settings.
 */
export const monitoringSetting = (zone: object): { readonly monitoring?: true } =>
  isMonitored(zone) ? { monitoring: true } : {};

/** The ports that Prometheus scrapes on other machines. */
export const MONITORED_PORTS = {
  machine: 9100,
  etcd: 2381,
  discovery: 2391,
} as const;

/** The addresses that Prometheus scrapes on the border itself. */
export const LOCAL_METRICS_ADDRESSES = {
  router: '127.0.0.1:8405',
  worker: '127.0.0.1:9464',
  borderAgent: '127.0.0.1:9466',
  /** Service discovery of scrape targets, served by the border's Temporal worker. */
  targets: '127.0.0.1:9467',
} as const;

/**
 * The directory where agents write metrics for the textfile collector:
 * https://github.com/prometheus/node_exporter#textfile-collector
 */
export const TEXTFILE_METRICS_DIR = '/var/lib/zonewright-metrics';
/**
 * Name of the metric for when a certificate's renewal counts as late. Renewal is due after two thirds of its lifetime.
 */
export const RENEWAL_OVERDUE_METRIC = 'zonewright_certificate_late_timestamp_seconds';
/**
 * Returns when a renewal counts as late: halfway between its due time and the certificate's expiry, in milliseconds.
 */
export const certificateRenewalOverdueTime = (renewAt: number, endsAt: number): number =>
  (renewAt + endsAt) / 2;

/** The built-in Kubernetes group that can read only metrics and health endpoints. */
const READERS = 'system:monitoring';

const UNITS = '(zonewright-|etcd|kube|containerd).+';
const restarted = ['Restart=always', 'RestartSec=1', 'NoNewPrivileges=yes', 'CapabilityBoundingSet='];

const nodeExporter = {
  on: ['border', 'director', 'worker'],
  onlyIfTold: true,
  user: { name: 'zonewright-exporter', description: 'Metrics of this machine' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: 'Metrics of this machine and its units',
    type: 'exec',
    service: [
      'EnvironmentFile=/etc/zonewright/node.env',
      'ExecStart=/usr/local/bin/node-exporter \\',
      `  --web.listen-address=\${ZW_PRIVATE_IP}:${MONITORED_PORTS.machine} \\`,
      `  --collector.systemd --collector.systemd.unit-include=${UNITS} \\`,
      `  --collector.textfile.directory=${TEXTFILE_METRICS_DIR}`,
      ...restarted,
    ],
  },
} as const satisfies Agent;

const memberMetrics = {
  on: ['director'],
  onlyIfTold: true,
  user: { name: 'haproxy' },
  settings: MONITORING_SETTINGS,
  unit: {
    description: "Lets the border read etcd's metrics",
    type: 'exec',
    service: [
      'EnvironmentFile=/etc/zonewright/node.env',
      'ExecStart=/usr/sbin/haproxy -db -f /usr/share/zonewright/monitoring/members.cfg',
      ...restarted,
    ],
  },
} as const satisfies Agent;

const prometheus = {
  on: ['border'],
  onlyIfTold: true,
  user: { name: 'zonewright-prometheus', description: 'Prometheus' },
  settings: MONITORING_SETTINGS,
  certificates: {
    monitor: ({ instanceId }: AgentMachine) => ({
      authority: 'kubernetes',
      commonName: `zonewright:monitor:${instanceId}`,
      organization: READERS,
    }),
  },
  unit: {
    description: 'Prometheus of the zone',
    type: 'exec',
    service: [
      'StateDirectory=zonewright-prometheus',
      'EnvironmentFile=/etc/zonewright/cluster.env',
      'ExecStart=/usr/local/bin/prometheus \\',
      '  --config.file=/usr/share/zonewright/monitoring/prometheus.yml \\',
      '  --enable-feature=expand-external-labels \\',
      '  --storage.tsdb.path=/var/lib/zonewright-prometheus \\',
      '  --storage.tsdb.retention.time=15d --storage.tsdb.retention.size=4GB',
      ...restarted,
    ],
  },
} as const satisfies Agent;

export const MONITORING_AGENTS = {
  'node-exporter': nodeExporter,
  'member-metrics': memberMetrics,
  prometheus,
  alertmanager,
} as const satisfies Readonly<Record<string, Agent>>;
