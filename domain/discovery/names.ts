/**
 * The DNS records of `*.zone.local`, which CoreDNS reads from the discovery etcd in SkyDNS layout:
 * `/skydns/local/zone/web/7` is `7.web.zone.local`. A parent name resolves to all its children, round-robin.
 */
import { MACHINE_ROLES } from '../pki/facts.ts';
import { DNS_RECORDS_PREFIX } from './keys.ts';
import { routedInstanceNumbers } from './layout.ts';
import type { RoutingDefinition, ServiceRoutes } from './values.ts';
import { instanceWeights } from './traffic.ts';

const ZONE = `${DNS_RECORDS_PREFIX}local/zone/`;

/** The TTL of the records, which bounds how long a removed instance is still resolved. */
export const DNS_TTL_SECONDS = 5;

export interface NamedMachine {
  /** The machine's name, such as `worker-2`. */
  readonly name: string;
  readonly instanceId: string;
  readonly privateIp: string;
}

const ROUTER = 'router';
/** The DNS label that resolves to the client's own node. It has no etcd record: each node's DNS server answers it. */
export const LOCAL_NODE_LABEL = 'node';

/** True for a label that is reserved for machines. A service with such a name gets no DNS record. */
export const isMachineName = (label: string): boolean => MACHINE.test(label);
const MACHINE = new RegExp(
  `^((${MACHINE_ROLES.join('|')})(-\\d+)?|i-[0-9a-f]+|${ROUTER}|${LOCAL_NODE_LABEL})$`,
);

/** The DNS labels of a machine besides its instance id: its role (`worker`) and its name (`worker-2`). */
export function machineDnsLabels(machine: string): string[] {
  const role = machine.replace(/-\d+$/, '');
  return [role, machine, ...(role === 'border' ? [ROUTER] : [])];
}

/**
 * The etcd keys and values of all DNS records. A service name takes precedence over an equal `<service>-<container>`.
 *
 * @param services the routing table, so that DNS points at the same instances as the routers
 */
export function zoneDnsRecordEntries(
  machines: readonly NamedMachine[],
  services: ServiceRoutes,
  definitions: ReadonlyMap<string, Pick<RoutingDefinition, 'containers'>>,
): ReadonlyMap<string, string> {
  const records = new Map<string, string>();
  const record = (path: string, host: string, port?: number): void => {
    records.set(ZONE + path, JSON.stringify({ host, ...(port && { port }), ttl: DNS_TTL_SECONDS }));
  };
  for (const { name, instanceId, privateIp } of machines) {
    record(instanceId, privateIp);
    for (const group of machineDnsLabels(name)) record(`${group}/${instanceId}`, privateIp);
  }
  const taken = new Set(services.keys());
  for (const [service, view] of services) {
    const containers = Object.entries(definitions.get(service)?.containers ?? {})
      .map(([container, port]) => [`${service}-${container}`, port] as const)
      .filter(([name]) => !taken.has(name) && !isMachineName(name));
    for (const [name] of containers) taken.add(name);
    for (const number of instanceWeights(routedInstanceNumbers(view), view.traffic).keys()) {
      const [host = '', port] = (view.hosts[number] ?? '').split(':');
      if (!isMachineName(service)) record(`${service}/${number}`, host, Number(port));
      for (const [name, own] of containers) record(`${name}/${number}`, host, own);
    }
  }
  return records;
}
