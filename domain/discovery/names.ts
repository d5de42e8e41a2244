/**
 * `*.zone.local`, as CoreDNS reads it from the discovery etcd: SkyDNS's layout, `/skydns/local/zone/web/7` for
 * `7.web.zone.local`. A name above others stands for all of them, in turns.
 */
import { ROLES } from '../pki/facts.ts';
import { NAMES } from './keys.ts';
import { numbersOf } from './layout.ts';
import type { Definition, ServiceViews } from './values.ts';

const ZONE = `${NAMES}local/zone/`;

/** Resolvers keep an answer so long: an instance that left is asked for no longer than this. */
export const NAME_SECONDS = 5;

export interface NamedMachine {
  /** `worker-2` */
  readonly name: string;
  readonly instanceId: string;
  readonly privateIp: string;
}

const ROUTER = 'router';
/** What everybody calls the node that it runs on: that node's own DNS answers it, and no record. */
export const OWN_NODE = 'node';

/** Names that machines have. A service that is called so gets no record under that name. */
export const isMachineName = (label: string): boolean => MACHINE.test(label);
const MACHINE = new RegExp(`^((${ROLES.join('|')})(-\\d+)?|i-[0-9a-f]+|${ROUTER}|${OWN_NODE})$`);

/** Names that a machine answers to beside its id: `worker` with all of its role, and `worker-2`. */
export function groupsOf(machine: string): string[] {
  const role = machine.replace(/-\d+$/, '');
  return [role, machine, ...(role === 'border' ? [ROUTER] : [])];
}

/**
 * Keys and values of all names. A service that is called as the container of another has the name.
 *
 * @param services what routers read: a name leads where they do
 */
export function nameRecords(
  machines: readonly NamedMachine[],
  services: ServiceViews,
  definitions: ReadonlyMap<string, Pick<Definition, 'containers'>>,
): ReadonlyMap<string, string> {
  const records = new Map<string, string>();
  const record = (path: string, host: string, port?: number): void => {
    records.set(ZONE + path, JSON.stringify({ host, ...(port && { port }), ttl: NAME_SECONDS }));
  };
  for (const { name, instanceId, privateIp } of machines) {
    record(instanceId, privateIp);
    for (const group of groupsOf(name)) record(`${group}/${instanceId}`, privateIp);
  }
  const taken = new Set(services.keys());
  for (const [service, view] of services) {
    const containers = Object.entries(definitions.get(service)?.containers ?? {})
      .map(([container, port]) => [`${service}-${container}`, port] as const)
      .filter(([name]) => !taken.has(name) && !isMachineName(name));
    for (const [name] of containers) taken.add(name);
    for (const number of numbersOf(view)) {
      const [host = '', port] = (view.hosts[number] ?? '').split(':');
      if (!isMachineName(service)) record(`${service}/${number}`, host, Number(port));
      for (const [name, own] of containers) record(`${name}/${number}`, host, own);
    }
  }
  return records;
}
