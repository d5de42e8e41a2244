/**
 * Renders security groups as nftables chains. Each group and each interface has one chain per direction. An interface's
 * chain jumps to its groups' chains and drops what none of them allows. A new connection must pass the sender's groups
 * (`goto admit`) and then the receiver's. Replies pass through connection tracking.
 */
import type { InterfaceModel, SecurityGroupModel, SecurityRuleModel } from './model.ts';
import { linkNameForEni } from './names.ts';
import { declareNftChain, declareNftSet } from './plan.ts';

/** The chain that a packet enters after the sender's egress rules allow it. */
export const NFT_INGRESS_CHAIN = 'admit';

type Direction = 'in' | 'out';

const groupChain = (direction: Direction, id: string): string => `${direction}-${id}`;
const interfaceChain = (direction: Direction, id: string): string => `${direction}-${id}`;
const membersSet = (id: string): string => `members-${id}`;

/** Renders the nftables sets and chains for a VPC's security groups and for the interfaces that use them. */
export function renderSecurityGroups(
  groups: readonly SecurityGroupModel[],
  interfaces: readonly InterfaceModel[],
): string {
  const known = new Set(groups.map((group) => group.id));
  const members = groups.map((group) => renderMembers(group.id, interfaces));
  const inward = groups.map((group) => renderGroup('in', group, known));
  const outward = groups.map((group) => renderGroup('out', group, known));
  const chains = interfaces.flatMap((nic) => [
    renderInterface('in', nic, known),
    renderInterface('out', nic, known),
  ]);
  // nft requires a chain to be declared before use: `admit` refers to ingress chains, and egress chains refer to `admit`.
  return [
    ...members,
    ...inward,
    ...chains.filter((_, i) => i % 2 === 0),
    renderAdmit(interfaces),
    ...outward,
    ...chains.filter((_, i) => i % 2 === 1),
  ].join('');
}

/** The verdict map that sends a packet to the chain of the interface it comes from or goes to. */
export function renderNftVerdictMap(
  direction: Direction,
  interfaces: readonly InterfaceModel[],
): readonly string[] {
  if (interfaces.length === 0) return [];
  const verdicts = interfaces.map(
    (nic) => `"${linkNameForEni(nic.id)}" : goto ${interfaceChain(direction, nic.id)}`,
  );
  return [`${direction === 'out' ? 'iifname' : 'oifname'} vmap { ${verdicts.join(', ')} }`];
}

function renderMembers(groupId: string, interfaces: readonly InterfaceModel[]): string {
  const addresses = interfaces
    .filter((nic) => nic.securityGroupIds.includes(groupId))
    .map((nic) => nic.privateIp);
  return declareNftSet('set', membersSet(groupId), 'ipv4_addr', addresses);
}

function renderGroup(direction: Direction, group: SecurityGroupModel, known: ReadonlySet<string>): string {
  const verdict = direction === 'in' ? 'accept' : `goto ${NFT_INGRESS_CHAIN}`;
  const rules = direction === 'in' ? group.ingress : group.egress;
  return declareNftChain(
    groupChain(direction, group.id),
    undefined,
    rules.flatMap((rule) => renderRule(direction, rule, known).map((match) => [...match, verdict].join(' '))),
  );
}

function renderInterface(direction: Direction, nic: InterfaceModel, known: ReadonlySet<string>): string {
  const jumps = nic.securityGroupIds
    .filter((id) => known.has(id))
    .map((id) => `jump ${groupChain(direction, id)}`);
  const passes = direction === 'in' ? 'accept' : `goto ${NFT_INGRESS_CHAIN}`;
  return declareNftChain(interfaceChain(direction, nic.id), undefined, [
    ...jumps,
    nic.isOpen ? passes : 'drop',
  ]);
}

function renderAdmit(interfaces: readonly InterfaceModel[]): string {
  // A packet not addressed to an interface is leaving the VPC. The forward chain already checked its source.
  return declareNftChain(NFT_INGRESS_CHAIN, undefined, [...renderNftVerdictMap('in', interfaces), 'accept']);
}

/** The nft match for a rule: one entry, or none if the rule refers to a deleted group. */
function renderRule(
  direction: Direction,
  rule: SecurityRuleModel,
  known: ReadonlySet<string>,
): readonly string[][] {
  const address = direction === 'in' ? 'ip saddr' : 'ip daddr';
  if ('securityGroupId' in rule.peer) {
    if (!known.has(rule.peer.securityGroupId)) return [];
    return [[`${address} @${membersSet(rule.peer.securityGroupId)}`, ...renderProtocol(rule)]];
  }
  // A /0 prefix matches every address, so omit the match. nft would parse it specially.
  const peer = rule.peer.cidr.endsWith('/0') ? [] : [`${address} ${rule.peer.cidr}`];
  return [[...peer, ...renderProtocol(rule)]];
}

function renderProtocol(rule: SecurityRuleModel): readonly string[] {
  const { protocol, fromPort = -1, toPort = -1 } = rule;
  if (protocol === '-1') return [];
  if (protocol === 'icmp') {
    // For ICMP the ports hold type and code, -1 meaning any.
    if (fromPort < 0) return ['meta l4proto icmp'];
    return [`icmp type ${fromPort}`, ...(toPort < 0 ? [] : [`icmp code ${toPort}`])];
  }
  if (fromPort < 0) return [`meta l4proto ${protocol}`];
  return [`${protocol} dport ${fromPort === toPort ? fromPort : `${fromPort}-${toPort}`}`];
}
