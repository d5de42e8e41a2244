/** How the world comes to find a zone: what its parent domain says of it, what it must say, and who makes it so. */
import { parentOf, type ServedDomain } from '../../network/dns.ts';
import type { InputIssue } from '../../errors.ts';
import { zoneFileLines, type DnsRecord } from '../../resources/dns-records.ts';
import { ZONES } from '../layout/addresses.ts';

/** Parents hold delegations for long: resolvers keep them for days whatever their TTL, so it may as well be long. */
export const DELEGATION_TTL_SECONDS = 3_600;

export const delegationRecord = (domain: string, nameServers: readonly string[]): DnsRecord => ({
  name: domain,
  type: 'NS',
  ttlSeconds: DELEGATION_TTL_SECONDS,
  values: [...nameServers],
});

/** The delegation set that all zones of an account share: whoever asks with this reference is given the same. */
export const delegationSetReference = (accountId: string): string => `zonewright-${accountId}`;

export interface DelegationSet {
  readonly id: string;
  readonly nameServers: readonly string[];
}

export interface Naming {
  /** `zone03.prod.example.com` */
  readonly domain: string;
  /** Whose name servers all zones of the account have; null until the first of them makes it. */
  readonly delegationSet: DelegationSet | null;
  /** The nearest domain above that has working name servers; null where none was found. */
  readonly parent: ServedDomain | null;
  /** Name servers that the parent itself names for the zone today. */
  readonly actual: readonly string[];
  /** Why the world could not be asked, where it could not. */
  readonly unseen?: string;
}

/** Where DNS has answered that nobody could add the zone's records: a registry delegates its domains, not names far below them. */
export function parentIssues({ domain, parent, unseen }: Naming): InputIssue[] {
  const value = parentOf(domain);
  if (unseen !== undefined || parent?.name === value || parent?.name.includes('.')) return [];
  const found = parent === null ? 'none above it has any' : `only "${parent.name}" has any`;
  const expected = `a domain that has name servers, or lies in one that has: ${found}; register or delegate it first`;
  return [{ path: 'environment.domain', value, expected }];
}

/** Who makes the parent name the zone's name servers: nobody has to where it does already. */
export function addedBy({ delegationSet, actual }: Naming, delegates: boolean): 'nobody' | 'plan' | 'person' {
  const isThere = delegationSet !== null && actual.join() === delegationSet.nameServers.join();
  return isThere ? 'nobody' : delegates ? 'plan' : 'person';
}

/** For people who approve: the set, the parent, and as a diff what it says now and what it shall say. */
export function namingLines(naming: Naming, delegates: boolean): string[] {
  const { domain, delegationSet, parent, actual, unseen } = naming;
  const expected = delegationSet?.nameServers ?? [];
  const by = addedBy(naming, delegates);
  const where = parent?.name ?? 'the domain above it';
  return [
    `  delegation set  ${delegationSet === null ? 'none yet: this plan makes it, for all zones of the account' : `${delegationSet.id}: ${expected.join(', ')}`}`,
    `  parent          ${parent === null ? (unseen ?? 'no domain above has name servers') : `${parent.name}, served by ${parent.nameServers.join(', ')}`}`,
    ...differences(actual, expected).map(
      (line, at) => `${at === 0 ? '  it names        ' : ' '.repeat(18)}${line}`,
    ),
    `  added by        ${WHO[by](where)}`,
    ...(by === 'person'
      ? zoneFileLines(delegationRecord(domain, expected)).map((line) => `    ${line}`)
      : []),
  ];
}

const WHO = {
  nobody: () => 'nobody: it is there',
  plan: (parent: string) => `this plan, in the hosted zone of ${parent}`,
  person: (parent: string) =>
    `whoever keeps the records of ${parent}: the operation waits a week for it before anything boots`,
};

function differences(actual: readonly string[], expected: readonly string[]): string[] {
  const all = [...new Set([...actual, ...expected])].toSorted();
  if (all.length === 0) return ['no name servers'];
  return all.map((server) => {
    const mark = !expected.includes(server) ? '-' : actual.includes(server) ? ' ' : '+';
    return `${mark} ${server}`;
  });
}

/** Which zones of an environment an account hosts: of two accounts one may have the odd ones, the other the even ones. */
export type HostedZones = 'odd' | 'even' | readonly number[];

export const hostedIndices = (hosted: HostedZones | undefined): number[] =>
  Array.from({ length: ZONES }, (_, index) => index).filter((index) => {
    if (hosted === undefined) return true;
    return typeof hosted === 'string' ? index % 2 === (hosted === 'odd' ? 1 : 0) : hosted.includes(index);
  });
