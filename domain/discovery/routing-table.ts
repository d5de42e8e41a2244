import { cidrSize, parseAddress, parseCidr } from '../network/cidr.ts';
import type { RoutingProjection } from './projection.ts';
import type { DiscoveryMember, ServiceRoute, ServiceRoutes } from './values.ts';
import { isDeploymentNumber } from './deployment-pods.ts';

/**
 * How long a node's instances stay routed after its lease expires. Leases are refreshed every third of their TTL, so
 * this is long enough to see whether the leases of the other nodes have expired too.
 */
export const EXPIRED_NODE_LEASE_GRACE_MS = 30_000;

export interface RoutingTableInput extends Omit<RoutingProjection, 'definitions'> {
  /** The current routing table. */
  readonly current: ServiceRoutes;
  /** When each node's lease expired, in milliseconds since the epoch. */
  readonly silentSince: ReadonlyMap<string, number>;
  readonly now: number;
}

export interface NextRoutingTable {
  readonly services: ServiceRoutes;
  /** Services that keep their previous routes, because all registrations are lost or the definition is unreadable. */
  readonly frozen: ReadonlySet<string>;
  /** When to recompute the table even if nothing changes. */
  readonly lookAt?: number;
}

/**
 * Computes the next routing table. An instance that its node deregistered is removed at once. The instances of a node
 * whose lease expired stay for a grace period. If all nodes lost their leases, or a service would lose its last
 * instance, nothing is removed, because discovery is then more likely broken than the services. A service without a
 * definition is removed. A service with an unreadable definition, and the instances of an unreadable member, stay as
 * they are.
 */
export function nextRoutingTable(input: RoutingTableInput): NextRoutingTable {
  const { current, services, members, unread, live, silentSince, now } = input;
  const nodeOf = nodeFinder(members);
  const holders = holdersOf(current, nodeOf);
  const allSilent = holders.size > 0 && [...holders].every((node) => !live.has(node));
  const settled = new Map<string, ServiceRoute>();
  const frozen = new Set<string>();
  const recheckTimes: number[] = [];
  const stays = (address: string): boolean => {
    const node = nodeOf(address);
    if (node === undefined) return unread.members.size > 0;
    if (live.has(node)) return false;
    const until = (silentSince.get(node) ?? now) + EXPIRED_NODE_LEASE_GRACE_MS;
    if (!allSilent && until > now) recheckTimes.push(until);
    return allSilent || until > now;
  };
  for (const [name, view] of services) {
    const previous = current.get(name)?.hosts ?? {};
    const kept = Object.entries(previous).filter(
      ([number, address]) => view.hosts[Number(number)] === undefined && stays(address),
    );
    const hosts = { ...Object.fromEntries(kept), ...view.hosts };
    // A Deployment loses all its pods on purpose when it is scaled to zero, or rolled with `Recreate`.
    const isLost =
      Object.keys(hosts).length === 0 &&
      Object.keys(previous).some((number) => !isDeploymentNumber(Number(number)));
    if (isLost || (allSilent && kept.length > 0)) frozen.add(name);
    settled.set(name, { ...view, hosts: isLost ? previous : hosts });
  }
  for (const name of unread.services) {
    const view = current.get(name);
    if (view === undefined) continue;
    settled.set(name, view);
    frozen.add(name);
  }
  return {
    services: settled,
    frozen,
    ...(recheckTimes.length > 0 ? { lookAt: Math.min(...recheckTimes) } : {}),
  };
}

type NodeFinder = (address: string) => string | undefined;

const holdersOf = (current: ServiceRoutes, nodeOf: NodeFinder): ReadonlySet<string> =>
  new Set(
    [...current.values()]
      .flatMap(({ hosts }) => Object.values(hosts))
      .map(nodeOf)
      .filter((node) => node !== undefined),
  );

/** Returns a function that finds the node whose pod range has an address. It runs for every instance in every round. */
function nodeFinder(members: ReadonlyMap<string, DiscoveryMember>): NodeFinder {
  let ranges: readonly { readonly node: string; readonly first: number; readonly end: number }[] | undefined;
  return (address) => {
    ranges ??= [...members].map(([node, { podCidr }]) => {
      const range = parseCidr(podCidr);
      return { node, first: range.first, end: range.first + cidrSize(range) };
    });
    const ip = parseAddress(address.split(':')[0] ?? '');
    return ranges.find(({ first, end }) => first <= ip && ip < end)?.node;
  };
}
