/**
 * Names and TCP ports are one space per zone, whoever asks for them: services of any file, what runs already, and what
 * machines have themselves. Files, plans, definitions and the projector all ask here.
 */

import type { Definition, ServiceView } from './values.ts';

/** How a service is reached beside its own name: part of its definition. */
export interface Reach {
  /** Host names, or what stands before the zone's domain in them; all of one kind. */
  readonly publicNames: readonly string[];
  /** TCP port of the border. */
  readonly hostPort?: number | undefined;
  /** TCP port of workers. */
  readonly workerPort?: number | undefined;
}

/** Something that a service asks for and somebody else has. */
export interface Clash {
  /** `service`: its own name, which nobody can give up. */
  readonly of: 'service' | 'name' | 'port' | 'host_port';
  readonly value: string | number;
  /** Whose it is, after "another than": `that of service "web"`. */
  readonly holder: string;
}

/**
 * What listens on machines beside services, and what pods and machines ask other machines of the zone at. Borders and workers
 * are not told apart: each worker may have a router, too.
 */
const PORTS: Readonly<Record<number, string>> = {
  22: 'that of ssh',
  53: 'that of the zone’s names',
  80: 'the router’s own, by host name and path',
  443: 'the router’s own, by host name and path',
  6443: 'that of the way to the API servers',
  2379: 'that of etcd',
  2380: 'that of etcd',
  2389: 'that of discovery',
  2390: 'that of discovery',
  10_248: 'that of the kubelet',
  10_250: 'that of the kubelet',
  10_249: 'that of kube-proxy',
  10_256: 'that of kube-proxy',
  9100: 'that of what measures the machine',
};

/** `border.<domain>`, `border-0.<domain>`: what the zone's own DNS says of its borders. */
const BORDER = /^border(-\d+)?$/;

const labelOf = (host: string): string => host.split('.')[0] ?? '';

/**
 * What of a service's wishes others have. A service is known by its own name whatever its domain, so that name is
 * taken from all host names that begin with it.
 *
 * @param held how all services are reached; what it says of this one does not count
 */
export function clashes(
  service: string,
  { publicNames, hostPort, workerPort }: Reach,
  held: ReadonlyMap<string, Reach>,
): Clash[] {
  const others = [...held].filter(([other]) => other !== service);
  const holderOf = (has: (reach: Reach, other: string) => boolean): string | undefined => {
    const found = others.find(([other, reach]) => has(reach, other));
    return found && `that of service "${found[0]}"`;
  };
  const holderOfPort = (port: number) =>
    PORTS[port] ?? holderOf(({ hostPort: routed, workerPort: opened }) => [routed, opened].includes(port));
  const borderOf = (label: string) => (BORDER.test(label) ? 'that of the zone’s borders' : undefined);
  const clash = (of: Clash['of'], value: string | number, holder: string | undefined): Clash[] =>
    holder === undefined ? [] : [{ of, value, holder }];
  return [
    ...clash(
      'service',
      service,
      borderOf(service) ?? holderOf((reach) => reach.publicNames.some((name) => labelOf(name) === service)),
    ),
    ...publicNames.flatMap((name) => {
      const label = labelOf(name);
      const holder = holderOf((reach, other) => other === label || reach.publicNames.includes(name));
      return clash('name', name, borderOf(label) ?? holder);
    }),
    ...(hostPort === undefined ? [] : clash('port', hostPort, holderOfPort(hostPort))),
    ...(workerPort === undefined ? [] : clash('host_port', workerPort, holderOfPort(workerPort))),
  ];
}

/** What is left of a service's wishes without what others have. */
export const without = ({ publicNames, hostPort, workerPort }: Reach, lost: readonly Clash[]): Reach => ({
  publicNames: publicNames.filter((name) => !lost.some(({ of, value }) => of === 'name' && value === name)),
  ...(hostPort === undefined || lost.some(({ of }) => of === 'port') ? {} : { hostPort }),
  ...(workerPort === undefined || lost.some(({ of }) => of === 'host_port') ? {} : { workerPort }),
});

/** Whether what routers are told of a service is all that its definition says. */
export const isReached = (definition: Definition | undefined, view: ServiceView | undefined): boolean =>
  definition?.scheme === view?.scheme &&
  definition?.hostPort === view?.hostPort &&
  definition?.signIn === view?.signIn &&
  (definition?.publicNames ?? []).toSorted().join() === (view?.names ?? []).toSorted().join();
