import type { z } from 'zod';
import { cidrContains, parseAddress, parseCidr } from '../network/cidr.ts';
import { newerFormatIssue } from '../store/formats.ts';
import { findClaimConflicts, withoutConflictingClaims, type ClaimedHostNamesAndPorts } from './claims.ts';
import { DEFINITIONS_PREFIX, MEMBERS_PREFIX, parseNodeKey, SERVICE_NAME } from './keys.ts';
import {
  definitionSchema,
  memberSchema,
  instanceRegistrationSchema,
  unreadyRegistrationSchema,
  type RoutingDefinition,
  type EtcdEntry,
  type DiscoveryMember,
  type SkippedKey,
  type ServiceRoute,
  type ServiceRoutes,
} from './values.ts';

export interface RoutingProjection {
  readonly services: ServiceRoutes;
  readonly definitions: ReadonlyMap<string, RoutingDefinition>;
  readonly problems: readonly SkippedKey[];
  /** Definitions and members that exist but cannot be parsed. They must not be treated as deleted. */
  readonly unread: { readonly services: ReadonlySet<string>; readonly members: ReadonlySet<string> };
  readonly members: ReadonlyMap<string, DiscoveryMember>;
  /** Nodes whose agent holds its lease. */
  readonly live: ReadonlySet<string>;
}

/**
 * Builds the routing table from the nodes' registrations. A node is trusted only about its own pods. These are skipped
 * and reported: an address outside the node's pod range, an unknown node or service, an unreadable entry, and an
 * instance that another live node has registered.
 *
 * @param current the current routing table; a contested name or port stays with the service that has it
 */
export function buildRoutesFromRegistrations(
  presence: readonly EtcdEntry[],
  members: readonly EtcdEntry[],
  definitions: readonly EtcdEntry[],
  current: ServiceRoutes,
): RoutingProjection {
  const problems: SkippedKey[] = [];
  const nodes = parseEtcdEntries(members, MEMBERS_PREFIX, memberSchema, problems);
  const defined = parseEtcdEntries(definitions, DEFINITIONS_PREFIX, definitionSchema, problems, SERVICE_NAME);
  const hosts = new Map<string, Map<number, Claim>>([...defined.keys()].map((name) => [name, new Map()]));
  const live = new Set<string>();
  for (const entry of presence) {
    const key = parseNodeKey(entry.key);
    if (key.kind === 'agent' && nodes.has(key.node)) live.add(key.node);
    const reason =
      key.kind === 'malformed'
        ? key.reason
        : addRegistration(entry, key, { nodes, hosts, current, problems });
    if (reason !== undefined) problems.push({ key: entry.key, reason });
  }
  const unread = {
    services: unparsedNames(defined, definitions, DEFINITIONS_PREFIX),
    members: unparsedNames(nodes, members, MEMBERS_PREFIX),
  };
  const reached = assignClaims(defined, unread.services, current, problems);
  const services = new Map<string, ServiceRoute>();
  for (const [name, definition] of defined)
    services.set(name, viewOf(definition, reached.get(name), hosts.get(name)));
  return { services, definitions: defined, problems, unread, members: nodes, live };
}

const unparsedNames = (
  read: ReadonlyMap<string, unknown>,
  entries: readonly EtcdEntry[],
  prefix: string,
): ReadonlySet<string> =>
  new Set(entries.map(({ key }) => key.slice(prefix.length)).filter((name) => !read.has(name)));

/** A node's registration of an instance. */
interface Claim extends EtcdEntry {
  readonly address: string;
  readonly isReady: boolean;
}

type NodeKey = Exclude<ReturnType<typeof parseNodeKey>, { kind: 'malformed' }>;

interface Places {
  readonly nodes: ReadonlyMap<string, DiscoveryMember>;
  readonly hosts: ReadonlyMap<string, Map<number, Claim>>;
  readonly current: ServiceRoutes;
  readonly problems: SkippedKey[];
}

/** Adds a registered instance to the hosts of its service. Returns the reason if it is rejected. */
function addRegistration(
  entry: EtcdEntry,
  key: NodeKey,
  { nodes, hosts, current, problems }: Places,
): string | undefined {
  const member = nodes.get(key.node);
  if (member === undefined) return `node "${key.node}" is not a member of the zone`;
  if (key.kind === 'agent') return undefined;
  const claims = hosts.get(key.service);
  if (claims === undefined) return `service "${key.service}" is not defined`;
  const value = readRegistration(entry.value);
  if (typeof value === 'string') return value;
  const reason = addressProblem(value.address, member.podCidr);
  if (reason !== undefined) return reason;
  const other = claims.get(key.number);
  const claim = { ...entry, ...value };
  if (other === undefined) {
    claims.set(key.number, claim);
    return undefined;
  }
  // Two live nodes have registered the same instance, since registrations expire with their node's lease. This is a
  // conflict: a pod that moves to another node is deregistered first.
  const routed = current.get(key.service)?.hosts[key.number];
  const [holder, taker] = takesPrecedence(claim, other, routed) ? [claim, other] : [other, claim];
  claims.set(key.number, holder);
  problems.push({
    key: taker.key,
    reason: `"${holder.key}" has already registered the same instance of the service`,
  });
  return undefined;
}

/** Returns what a registration says, or the reason why it cannot be parsed. */
function readRegistration(text: string): Pick<Claim, 'address' | 'isReady'> | string {
  const ready = readValue(instanceRegistrationSchema, text);
  if (typeof ready !== 'string') return { address: ready.address, isReady: true };
  const unready = readValue(unreadyRegistrationSchema, text);
  return typeof unready === 'string' ? ready : { address: unready.unreadyAddress, isReady: false };
}

/** True if registration `a` wins over `b`: the ready one, else the one that already receives traffic, else the older. */
function takesPrecedence(a: Claim, b: Claim, routed: string | undefined): boolean {
  if (a.isReady !== b.isReady) return a.isReady;
  if (a.address !== b.address && [a.address, b.address].includes(routed ?? '')) return a.address === routed;
  return a.created === b.created ? a.key < b.key : a.created < b.created;
}

function addressProblem(address: string, podCidr: string): string | undefined {
  const [ip = '', port] = address.split(':');
  try {
    if (Number(port) < 1 || Number(port) > 65_535) return `"${address}" has no port`;
    if (cidrContains(parseCidr(podCidr), { first: parseAddress(ip), prefix: 32 })) return undefined;
  } catch {
    return `"${address}" is not an address and port`;
  }
  return `"${address}" is outside of the node's pod range ${podCidr}`;
}

function viewOf(
  { scheme, signIn, proxy }: RoutingDefinition,
  { publicNames, hostPort }: ClaimedHostNamesAndPorts = { publicNames: [] },
  claims: ReadonlyMap<number, Claim> = new Map(),
): ServiceRoute {
  const addresses = (areReady: boolean) =>
    [...claims].flatMap(([number, { address, isReady }]) =>
      isReady === areReady ? [[number, address] as const] : [],
    );
  const unready = addresses(false);
  return {
    scheme,
    names: publicNames.toSorted(),
    hosts: Object.fromEntries(addresses(true)),
    ...(unready.length === 0 ? {} : { unready: Object.fromEntries(unready) }),
    ...(hostPort === undefined ? {} : { hostPort }),
    ...(signIn && { signIn }),
    ...(proxy && { proxy }),
  };
}

/** Parses entries into a map by the last segment of their keys, in key order. Adds unreadable ones to `problems`. */
export function parseEtcdEntries<S extends z.ZodType>(
  entries: readonly EtcdEntry[],
  prefix: string,
  schema: S,
  problems: SkippedKey[],
  name = /^[^/]+$/,
): Map<string, z.output<S>> {
  const found = new Map<string, z.output<S>>();
  for (const { key, value } of entries.toSorted((a, b) => (a.key < b.key ? -1 : 1))) {
    const last = key.slice(prefix.length);
    const read = readValue(schema, value);
    if (!name.test(last)) problems.push({ key, reason: `"${last}" is not a name` });
    else if (typeof read === 'string') problems.push({ key, reason: read });
    else found.set(last, read);
  }
  return found;
}

/** Returns the parsed value, or the reason why it cannot be parsed. */
export function readValue<S extends z.ZodType>(schema: S, text: string): z.output<S> | string {
  try {
    const value: unknown = JSON.parse(text);
    const newer = newerFormatIssue(value);
    if (newer !== undefined) return `its value has format ${String(newer.value)}, expected ${newer.expected}`;
    const read = schema.safeParse(value);
    if (read.success) return read.data;
    const [issue] = read.error.issues;
    return `cannot read its value at "${issue?.path.join('.')}": ${issue?.message}`;
  } catch {
    return 'its value is not JSON';
  }
}

/** Assigns names and ports to services. A claim that conflicts is dropped and reported; the service keeps the rest. */
function assignClaims(
  defined: ReadonlyMap<string, RoutingDefinition>,
  unread: ReadonlySet<string>,
  current: ServiceRoutes,
  problems: SkippedKey[],
): ReadonlyMap<string, ClaimedHostNamesAndPorts> {
  const held = new Map<string, ClaimedHostNamesAndPorts>();
  for (const name of [...unread, ...defined.keys()]) {
    const { names = [], hostPort } = current.get(name) ?? {};
    const wanted = defined.get(name) ?? { publicNames: names, hostPort };
    const publicNames = names.filter((one) => wanted.publicNames.includes(one));
    held.set(name, { publicNames, ...(hostPort === wanted.hostPort ? { hostPort } : {}) });
  }
  for (const [name, wanted] of defined) {
    // A service always keeps its own name.
    const lost = findClaimConflicts(name, wanted, held).filter(({ of }) => of !== 'service');
    held.set(name, withoutConflictingClaims(wanted, lost));
    for (const { of, value, holder } of lost)
      problems.push({ key: `${DEFINITIONS_PREFIX}${name}`, reason: `${of} ${value} is ${holder}` });
  }
  return held;
}
