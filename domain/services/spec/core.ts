/**
 * Describes the zone's own systemd units in the format of `services.yml`. They come with the image and are placed by
 * role.
 */
import { AGENTS } from '../../agents.ts';
import { enabledAgents, unitName, type Agent } from '../../machines/agent.ts';
import { LOCAL_METRICS_ADDRESSES, MONITORED_PORTS } from '../../machines/monitoring.ts';
import { MACHINE_ROLES, type MachineRole } from '../../pki/facts.ts';
import { machineConfig } from '../../zone/layout/machine-config.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { initialZoneLayout, planMachineInSlot } from '../../zone/layout/layout.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import type { ServicesSpecInput } from './spec.ts';
import { splitHostPort } from '../../network/host-port.ts';

export interface CoreService {
  readonly service: string;
  readonly description: string;
  /** The unit name, as `node logs --unit` takes it. */
  readonly unit: string;
  readonly spec: ServicesSpecInput[string];
}

/** The units of Kubernetes and etcd, which run besides the agents. */
const SERVERS: Readonly<Record<string, readonly [role: MachineRole, description: string]>> = {
  etcd: ['director', 'Stores the state of Kubernetes'],
  'etcd-discovery': ['director', 'Stores service discovery, and the locks and elections of services'],
  'kube-apiserver': ['director', 'API server'],
  'kube-controller-manager': ['director', 'Controllers'],
  'kube-scheduler': ['director', 'Scheduler'],
  kubelet: ['worker', 'Runs the pods of its node'],
  'kube-proxy': ['worker', 'Routes Kubernetes Service addresses to pods'],
};

/** The job and port that the zone's Prometheus scrapes for each unit. A test compares this with its configuration. */
const METRICS: Readonly<Record<string, readonly [job: string, port: number, scheme?: 'https']>> = {
  etcd: ['etcd', MONITORED_PORTS.etcd],
  'etcd-discovery': ['discovery', MONITORED_PORTS.discovery],
  'kube-apiserver': ['api-server', 6443, 'https'],
  'zonewright-node-exporter': ['machine', MONITORED_PORTS.machine],
  'zonewright-haproxy': ['router', splitHostPort(LOCAL_METRICS_ADDRESSES.router).port],
  'zonewright-border-agent': ['border-agent', splitHostPort(LOCAL_METRICS_ADDRESSES.borderAgent).port],
  'zonewright-zone-worker': ['zone-worker', splitHostPort(LOCAL_METRICS_ADDRESSES.worker).port],
  'zonewright-log-store': ['logs', 9428],
  'zonewright-prometheus': ['prometheus', 9090],
  'zonewright-alertmanager': ['prometheus', 9093],
};

/** The units that run on a zone's machines, from the same table and settings that the join agent uses. */
export function coreServices(spec: ZoneSpec, facts: ZoneFacts): CoreService[] {
  const layout = initialZoneLayout(spec, facts);
  const running = MACHINE_ROLES.flatMap((role) => [
    ...Object.entries(SERVERS)
      .filter(([, [on]]) => on === role)
      .map(([name, [, description]]) => ({ role, unit: `${name}.service`, description, credentials: [] })),
    ...enabledAgents(machineConfig(layout, planMachineInSlot(spec, role, 0)), AGENTS).map((agent) =>
      unitOf(role, agent),
    ),
  ]);
  return running.flatMap(({ role, unit, description, credentials }) => {
    const roles = running.filter((one) => one.unit === unit).length;
    if (roles === MACHINE_ROLES.length && role !== MACHINE_ROLES[0]) return [];
    const name = unit.replace('.service', '');
    const metrics = spec.monitoring === true ? METRICS[name] : undefined;
    const service = {
      scheduling_group: roles === MACHINE_ROLES.length ? 'all' : role,
      num_instances: 'all' as const,
      ...(credentials.length === 0 ? {} : { service_credentials: credentials }),
      ...(metrics && {
        monitoring_endpoints: [
          { job_name: metrics[0], port: metrics[1], scheme: metrics[2] ?? ('http' as const) },
        ],
      }),
    };
    // A service has only one scheduling group, so a unit that runs on two roles is listed twice.
    return [{ service: roles === 2 ? `${name}-${role}` : name, description, unit, spec: service }];
  });
}

const unitOf = (role: MachineRole, [name, agent]: readonly [string, Agent]) => ({
  role,
  unit: unitName(name, agent),
  description: agent.unit.description,
  credentials: Object.keys(agent.certificates ?? {}).map((id) => ({ name: id, enable_server: false })),
});
