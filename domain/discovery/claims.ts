/**
 * Finds conflicts over host names and TCP ports. A zone has one namespace of each, shared by all services and by the
 * machines' own daemons. File validation, plans, service definitions and the projector all use this check.
 */

import type { RoutingDefinition, ServiceRoute } from './values.ts';
import { isEqualJson } from '../hash.ts';

/** The names and ports that a service claims besides its own name. Part of its definition. */
export interface ClaimedHostNamesAndPorts {
  /** Either all full host names, or all labels without the zone's domain. */
  readonly publicNames: readonly string[];
  /** TCP port on the borders. */
  readonly hostPort?: number | undefined;
  /** TCP port on the worker nodes. */
  readonly workerPort?: number | undefined;
}

/** A name or port that a service claims, and that is already in use. */
export interface ClaimConflict {
  /** What is in conflict. `service` means the service's own name, which the service cannot give up. */
  readonly of: 'service' | 'name' | 'port' | 'host_port';
  readonly value: string | number;
  /** Describes the current owner, to follow "other than" in a message: `that of service "web"`. */
  readonly holder: string;
}

/**
 * Ports that machines use for themselves. One list covers borders and worker nodes, because a worker node can run a
 * router too.
 */
const PORTS: Readonly<Record<number, string>> = {
  22: 'that of ssh',
  53: 'that of the zone’s DNS server',
  80: 'the router’s HTTP port',
  443: 'the router’s HTTPS port',
  6443: 'that of the API server proxy',
  2379: 'that of etcd',
  2380: 'that of etcd',
  2389: 'that of discovery',
  2390: 'that of discovery',
  10_248: 'that of the kubelet',
  10_250: 'that of the kubelet',
  10_249: 'that of kube-proxy',
  10_256: 'that of kube-proxy',
  9100: 'that of the node exporter',
};

/** `border.<domain>` and `border-0.<domain>` are the DNS names of the zone's borders. */
const BORDER = /^border(-\d+)?$/;

const labelOf = (host: string): string => host.split('.')[0] ?? '';

/**
 * The claims of a service that are already in use. Routers match a service's own name under any domain, so that name
 * conflicts with every host name whose first label equals it.
 *
 * @param held the claims of all services; the entry for this service is ignored
 */
export function findClaimConflicts(
  service: string,
  { publicNames, hostPort, workerPort }: ClaimedHostNamesAndPorts,
  held: ReadonlyMap<string, ClaimedHostNamesAndPorts>,
): ClaimConflict[] {
  const others = [...held].filter(([other]) => other !== service);
  const holderOf = (has: (reach: ClaimedHostNamesAndPorts, other: string) => boolean): string | undefined => {
    const found = others.find(([other, reach]) => has(reach, other));
    return found && `that of service "${found[0]}"`;
  };
  const holderOfPort = (port: number) =>
    PORTS[port] ?? holderOf(({ hostPort: routed, workerPort: opened }) => [routed, opened].includes(port));
  const borderOf = (label: string) => (BORDER.test(label) ? 'that of the zone’s borders' : undefined);
  const clash = (
    of: ClaimConflict['of'],
    value: string | number,
    holder: string | undefined,
  ): ClaimConflict[] => (holder === undefined ? [] : [{ of, value, holder }]);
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

/** A service's claims without those that conflict. */
export const withoutConflictingClaims = (
  { publicNames, hostPort, workerPort }: ClaimedHostNamesAndPorts,
  lost: readonly ClaimConflict[],
): ClaimedHostNamesAndPorts => ({
  publicNames: publicNames.filter((name) => !lost.some(({ of, value }) => of === 'name' && value === name)),
  ...(hostPort === undefined || lost.some(({ of }) => of === 'port') ? {} : { hostPort }),
  ...(workerPort === undefined || lost.some(({ of }) => of === 'host_port') ? {} : { workerPort }),
});

/** True if the routing entry of a service matches its definition. */
export const routeMatchesDefinition = (
  definition: RoutingDefinition | undefined,
  view: ServiceRoute | undefined,
): boolean =>
  definition?.scheme === view?.scheme &&
  definition?.hostPort === view?.hostPort &&
  definition?.signIn === view?.signIn &&
  isEqualJson(definition?.proxy ?? {}, view?.proxy ?? {}) &&
  (definition?.publicNames ?? []).toSorted().join() === (view?.names ?? []).toSorted().join();
