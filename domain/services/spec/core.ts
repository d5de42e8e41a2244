/** The zone's own services in the form of `services.yml`: units of its machines, placed by role. They come with the image. */
import { AGENTS } from '../../agents.ts';
import { agentsOf, unitName, type Agent } from '../../machines/agent.ts';
import { LOCAL_METRICS, MONITORED_PORTS } from '../../machines/monitoring.ts';
import { ROLES, type MachineRole } from '../../pki/facts.ts';
import { machineConfig } from '../../zone/layout/machine-config.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { layOut, placeMachine } from '../../zone/layout/layout.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import type { ServicesSpecInput } from './spec.ts';

export interface CoreService {
  readonly service: string;
  readonly description: string;
  /** What `node logs --unit` takes. */
  readonly unit: string;
  readonly spec: ServicesSpecInput[string];
}

/** What Kubernetes and etcd bring, beside the agents. */
const SERVERS: Readonly<Record<string, readonly [role: MachineRole, description: string]>> = {
  etcd: ['director', 'What Kubernetes keeps'],
  'etcd-discovery': ['director', 'Who serves what; locks and elections of services'],
  'kube-apiserver': ['director', 'API server'],
  'kube-controller-manager': ['director', 'Controllers'],
  'kube-scheduler': ['director', 'Scheduler'],
  kubelet: ['worker', 'Runs the pods of its node'],
  'kube-proxy': ['worker', "Leads the addresses of Kubernetes' services to pods"],
};

const portOf = (address: string): number => Number(address.split(':')[1]);

/** Where the zone's Prometheus asks, and as which job; a test holds its file to this. */
const METRICS: Readonly<Record<string, readonly [job: string, port: number, scheme?: 'https']>> = {
  etcd: ['etcd', MONITORED_PORTS.etcd],
  'etcd-discovery': ['discovery', MONITORED_PORTS.discovery],
  'kube-apiserver': ['api-server', 6443, 'https'],
  'zonewright-node-exporter': ['machine', MONITORED_PORTS.machine],
  'zonewright-haproxy': ['router', portOf(LOCAL_METRICS.router)],
  'zonewright-border-agent': ['border-agent', portOf(LOCAL_METRICS.borderAgent)],
  'zonewright-zone-worker': ['zone-worker', portOf(LOCAL_METRICS.worker)],
  'zonewright-log-store': ['logs', 9428],
  'zonewright-prometheus': ['prometheus', 9090],
  'zonewright-alertmanager': ['prometheus', 9093],
};

/** What runs on the machines of a zone, by the same table and settings by which their join starts it. */
export function coreServices(spec: ZoneSpec, facts: ZoneFacts): CoreService[] {
  const layout = layOut(spec, facts);
  const running = ROLES.flatMap((role) => [
    ...Object.entries(SERVERS)
      .filter(([, [on]]) => on === role)
      .map(([name, [, description]]) => ({ role, unit: `${name}.service`, description, credentials: [] })),
    ...agentsOf(machineConfig(layout, placeMachine(spec, role, 0)), AGENTS).map((agent) =>
      unitOf(role, agent),
    ),
  ]);
  return running.flatMap(({ role, unit, description, credentials }) => {
    const roles = running.filter((one) => one.unit === unit).length;
    if (roles === ROLES.length && role !== ROLES[0]) return [];
    const name = unit.replace('.service', '');
    const metrics = spec.monitoring === true ? METRICS[name] : undefined;
    const service = {
      scheduling_group: roles === ROLES.length ? 'all' : role,
      num_instances: 'all' as const,
      ...(credentials.length === 0 ? {} : { service_credentials: credentials }),
      ...(metrics && {
        monitoring_endpoints: [
          { job_name: metrics[0], port: metrics[1], scheme: metrics[2] ?? ('http' as const) },
        ],
      }),
    };
    // A service has one group.
    return [{ service: roles === 2 ? `${name}-${role}` : name, description, unit, spec: service }];
  });
}

const unitOf = (role: MachineRole, [name, agent]: readonly [string, Agent]) => ({
  role,
  unit: unitName(name, agent),
  description: agent.unit.description,
  credentials: Object.keys(agent.certificates ?? {}).map((id) => ({ name: id, enable_server: false })),
});
