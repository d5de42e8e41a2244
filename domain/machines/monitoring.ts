/** What looks after a zone whose file asks for it: Prometheus with Alertmanager on the border, an exporter on every machine. */
import { z } from 'zod';
import type { Agent, AgentHost, AgentSettings } from './agent.ts';
import { alertmanager } from './alerts.ts';

const wanted = z.literal(true);
export const MONITORING: AgentSettings<typeof wanted> = {
  key: 'monitoring',
  schema: wanted,
  of: ({ monitoring }) => (monitoring === true ? true : undefined),
};

/** Whether a zone has asked for it, by its specification or by what its machines are told. */
export const isMonitored = (zone: object): boolean => 'monitoring' in zone && zone.monitoring === true;

/** The same as a fact from which certificates follow: nothing in other zones. */
export const monitoringFact = (zone: object): { readonly monitoring?: true } =>
  isMonitored(zone) ? { monitoring: true } : {};

/** Ports that Prometheus asks on other machines. */
export const MONITORED_PORTS = {
  machine: 9100,
  etcd: 2381,
  discovery: 2391,
} as const;

/** Where it asks what runs beside it on the border. */
export const LOCAL_METRICS = {
  router: '127.0.0.1:8405',
  worker: '127.0.0.1:9464',
  borderAgent: '127.0.0.1:9466',
  /** Who there is of services; the zone's worker answers. */
  targets: '127.0.0.1:9467',
} as const;

/** Where agents leave what the exporter of their machine tells: https://github.com/prometheus/node_exporter#textfile-collector */
export const LEFT_METRICS = '/var/lib/zonewright-metrics';
/** Of a certificate; after two thirds of its life it is renewed. */
export const CERTIFICATE_LATE = 'zonewright_certificate_late_timestamp_seconds';
/** From then on it should have been renewed long ago: half of the time is over that it had left when that was due. Milliseconds. */
export const lateAt = (renewAt: number, endsAt: number): number => (renewAt + endsAt) / 2;

/** Kubernetes lets this group read metrics and health, and nothing else. */
const READERS = 'system:monitoring';

const UNITS = '(zonewright-|etcd|kube|containerd).+';
const restarted = ['Restart=always', 'RestartSec=1', 'NoNewPrivileges=yes', 'CapabilityBoundingSet='];

const nodeExporter = {
  on: ['border', 'director', 'worker'],
  onlyIfTold: true,
  user: { name: 'zonewright-exporter', description: 'Metrics of this machine' },
  settings: MONITORING,
  unit: {
    description: 'Metrics of this machine and its units',
    type: 'exec',
    service: [
      'EnvironmentFile=/etc/zonewright/node.env',
      'ExecStart=/usr/local/bin/node-exporter \\',
      `  --web.listen-address=\${ZW_PRIVATE_IP}:${MONITORED_PORTS.machine} \\`,
      `  --collector.systemd --collector.systemd.unit-include=${UNITS} \\`,
      `  --collector.textfile.directory=${LEFT_METRICS}`,
      ...restarted,
    ],
  },
} as const satisfies Agent;

const memberMetrics = {
  on: ['director'],
  onlyIfTold: true,
  user: { name: 'haproxy' },
  settings: MONITORING,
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
  settings: MONITORING,
  certificates: {
    monitor: ({ instanceId }: AgentHost) => ({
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

export const MONITORS = {
  'node-exporter': nodeExporter,
  'member-metrics': memberMetrics,
  prometheus,
  alertmanager,
} as const satisfies Readonly<Record<string, Agent>>;
