/** DNS delegation of a zone: compares the NS records in its parent domain with the ones that the zone needs. */
import { parentDomain, type ServedDomain } from '../../network/dns.ts';
import type { InputIssue } from '../../errors.ts';
import { zoneFileLines, type DnsRecord } from '../../resources/dns-records.ts';
import { MAX_ZONES } from '../layout/addresses.ts';

/** TTL of a zone's NS records. A shorter one would gain nothing: resolvers cache delegations for days regardless. */
export const DELEGATION_TTL_SECONDS = 3_600;

export const delegationRecord = (domain: string, nameServers: readonly string[]): DnsRecord => ({
  name: domain,
  type: 'NS',
  ttlSeconds: DELEGATION_TTL_SECONDS,
  values: [...nameServers],
});

/** Route 53 caller reference of the delegation set that all zones of an account share. */
export const delegationSetCallerReference = (accountId: string): string => `zonewright-${accountId}`;

export interface DelegationSet {
  readonly id: string;
  readonly nameServers: readonly string[];
}

export interface DelegationStatus {
  /** `zone03.prod.example.com` */
  readonly domain: string;
  /** The name servers that all zones of the account share. Null until the first zone creates the set. */
  readonly delegationSet: DelegationSet | null;
  /** The nearest parent domain that has working name servers. Null if none was found. */
  readonly parent: ServedDomain | null;
  /** The name servers that the parent domain currently lists for the zone. */
  readonly actual: readonly string[];
  /** Why the DNS lookup failed. Absent if it succeeded. */
  readonly unseen?: string;
}

/**
 * Rejects a domain whose only served ancestor is a top-level domain: the zone's NS records could not be added anywhere.
 */
export function parentDomainIssues({ domain, parent, unseen }: DelegationStatus): InputIssue[] {
  const value = parentDomain(domain);
  if (unseen !== undefined || parent?.name === value || parent?.name.includes('.')) return [];
  const found =
    parent === null
      ? 'none of its parent domains has name servers'
      : `only "${parent.name}" has name servers`;
  const expected = `a domain that has name servers, or a subdomain of one: ${found}; register or delegate it first`;
  return [{ path: 'environment.domain', value, expected }];
}

/** Returns who adds the zone's NS records to the parent domain: the `plan`, a `person`, or `nobody` if they exist. */
function whoAddsDnsDelegation(
  { delegationSet, actual }: DelegationStatus,
  delegates: boolean,
): 'nobody' | 'plan' | 'person' {
  const isThere = delegationSet !== null && actual.join() === delegationSet.nameServers.join();
  return isThere ? 'nobody' : delegates ? 'plan' : 'person';
}

/** The delegation section of a printed plan: delegation set, parent domain, and a diff of the NS records. */
export function delegationPlanLines(naming: DelegationStatus, delegates: boolean): string[] {
  const { domain, delegationSet, parent, actual, unseen } = naming;
  const expected = delegationSet?.nameServers ?? [];
  const by = whoAddsDnsDelegation(naming, delegates);
  const where = parent?.name ?? 'the parent domain';
  return [
    `  delegation set  ${delegationSet === null ? 'none yet: this plan creates one for all zones of the account' : `${delegationSet.id}: ${expected.join(', ')}`}`,
    `  parent          ${parent === null ? (unseen ?? 'no parent domain has name servers') : `${parent.name}, served by ${parent.nameServers.join(', ')}`}`,
    ...differences(actual, expected).map(
      (line, at) => `${at === 0 ? '  NS records      ' : ' '.repeat(18)}${line}`,
    ),
    `  added by        ${ADDED_BY_TEXT[by](where)}`,
    ...(by === 'person'
      ? zoneFileLines(delegationRecord(domain, expected)).map((line) => `    ${line}`)
      : []),
  ];
}

const ADDED_BY_TEXT = {
  nobody: () => 'not needed: the records already exist',
  plan: (parent: string) => `this plan, in the hosted zone of ${parent}`,
  person: (parent: string) =>
    `the DNS administrator of ${parent}: the operation waits up to a week for the records, and starts no machine until then`,
};

function differences(actual: readonly string[], expected: readonly string[]): string[] {
  const all = [...new Set([...actual, ...expected])].toSorted();
  if (all.length === 0) return ['no name servers'];
  return all.map((server) => {
    const mark = !expected.includes(server) ? '-' : actual.includes(server) ? ' ' : '+';
    return `${mark} ${server}`;
  });
}

/** The zone numbers that an AWS account hosts. Two accounts can split an environment into odd and even numbers. */
export type AccountZoneNumbers = 'odd' | 'even' | readonly number[];

export const zoneNumbersOfAccount = (hosted: AccountZoneNumbers | undefined): number[] =>
  Array.from({ length: MAX_ZONES }, (_, index) => index).filter((index) => {
    if (hosted === undefined) return true;
    return typeof hosted === 'string' ? index % 2 === (hosted === 'odd' ? 1 : 0) : hosted.includes(index);
  });

/** The delegation sets that were created for a caller reference, newest first. Later sets add a suffix: `-2`, `-3` and so on. */
export const drawnDelegationSets = <T extends { readonly CallerReference?: string | undefined }>(
  sets: readonly T[],
  reference: string,
): T[] =>
  sets
    .filter(
      ({ CallerReference: one = '' }) =>
        one.startsWith(reference) && /^(-\d+)?$/.test(one.slice(reference.length)),
    )
    .toSorted((a, b) =>
      String(b.CallerReference).localeCompare(String(a.CallerReference), 'en', { numeric: true }),
    );
