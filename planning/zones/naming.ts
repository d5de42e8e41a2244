/** Checks a new zone's domain against public DNS and the account's Route 53 hosted zones. */
import {
  ListHostedZonesCommand,
  ListReusableDelegationSetsCommand,
  type HostedZone,
} from '@aws-sdk/client-route-53';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { DnsLookup, type DnsSettings } from '../../connections/dns-lookup.ts';
import { ClientError } from '../../connections/errors.ts';
import { delegatedNameServers, closestDomainWithNameServers } from '../../connections/state/dns.ts';
import { parentDomain, normalizeDnsName } from '../../domain/network/dns.ts';
import { InvalidInput, ZonewrightError, type InputIssue } from '../../domain/errors.ts';
import { allPages } from '../../connections/pagination.ts';
import {
  delegationRecord,
  delegationSetCallerReference,
  drawnDelegationSets,
  zoneNumbersOfAccount,
  parentDomainIssues,
  type DelegationSet,
  type DelegationStatus,
} from '../../domain/zone/dns/delegation.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { getCallerIdentity } from '../account/account.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';
import { zoneDomain, type ZoneSpec } from '../../domain/zone/spec/spec.ts';

type Aws = Pick<AwsClients, 'route53'>;

/**
 * Checks a new zone's domain and returns its DNS delegation status, or `undefined` if the domain is not public.
 *
 * @throws {InvalidInput} if Route 53 would reject the zone's hosted zone, or no parent domain could delegate to it
 */
export async function checkZoneDomain(
  context: ZonewrightContext,
  aws: AwsClients,
  accountId: string,
  spec: ZoneSpec,
  file: string,
): Promise<DelegationStatus | undefined> {
  if (!hasPublicDomain(spec)) return undefined;
  const domain = zoneDomain(spec);
  const [set = null] = await listDelegationSets(aws, accountId);
  const [naming, issues] = await Promise.all([
    lookUpDelegation(context.dns, domain, set),
    conflictIssues(aws, domain, set),
  ]);
  if (issues.length > 0) throw new InvalidInput(`account ${accountId}`, issues);
  const missing = parentDomainIssues(naming);
  if (missing.length > 0) throw new InvalidInput(file, missing);
  return naming;
}

/** The delegation sets that zonewright has created. Zones use the first. */
export async function listDelegationSets({ route53 }: Aws, accountId: string): Promise<DelegationSet[]> {
  const sets = await allPages(async (Marker) => {
    const page = await route53.send(new ListReusableDelegationSetsCommand({ Marker }));
    return { items: page.DelegationSets ?? [], next: page.IsTruncated ? page.NextMarker : undefined };
  });
  return drawnDelegationSets(sets, delegationSetCallerReference(accountId)).map((found) => ({
    id: found.Id?.split('/').at(-1) ?? '',
    nameServers: (found.NameServers ?? []).map(normalizeDnsName).toSorted(),
  }));
}

/** Looks up a zone's domain in public DNS. A lookup failure is reported in the result and does not block planning. */
export async function lookUpDelegation(
  settings: DnsSettings | undefined,
  domain: string,
  delegationSet: DelegationSet | null,
): Promise<DelegationStatus> {
  const dns = new DnsLookup(settings);
  const signal = AbortSignal.timeout(8_000);
  try {
    const parent = (await closestDomainWithNameServers(dns, parentDomain(domain), signal)) ?? null;
    const actual = parent === null ? [] : await delegatedNameServers(dns, parent, domain, signal);
    return { domain, delegationSet, parent, actual };
  } catch (error) {
    if (!(error instanceof ZonewrightError) && !signal.aborted) throw error;
    return {
      domain,
      delegationSet,
      parent: null,
      actual: [],
      unseen: `unknown: ${(error as Error).message}`,
    };
  }
}

/**
 * Finds existing hosted zones that conflict with a new domain. Route 53 rejects two hosted zones that share name
 * servers if one domain contains the other.
 * https://docs.aws.amazon.com/Route53/latest/APIReference/API_CreateHostedZone.html (ConflictingDomainExists)
 */
async function conflictIssues(
  { route53 }: Aws,
  domain: string,
  set: DelegationSet | null,
): Promise<InputIssue[]> {
  if (set === null) return [];
  const sharing = await allPages<HostedZone>(async (Marker) => {
    const page = await route53.send(new ListHostedZonesCommand({ DelegationSetId: set.id, Marker }));
    return { items: page.HostedZones ?? [], next: page.IsTruncated ? page.NextMarker : undefined };
  });
  return sharing.flatMap(({ Id, Name }) => {
    const other = normalizeDnsName(Name);
    if (!isWithin(other, domain) && !isWithin(domain, other)) return [];
    const expected =
      other === domain
        ? `no existing hosted zone for "${domain}": find out who owns it, and delete it if it is unused`
        : `no parent or subdomain of "${domain}", because Route 53 rejects overlapping hosted zones in one delegation set: recreate "${other}" without a delegation set, so that it has its own name servers`;
    return [
      {
        path: `hosted zones of delegation set ${set.id}`,
        value: `${other} (${Id?.split('/').at(-1)})`,
        expected,
      },
    ];
  });
}

const isWithin = (inner: string, outer: string): boolean => inner === outer || inner.endsWith(`.${outer}`);

/**
 * Lists the NS records that the parent domain needs for each zone that this account hosts. All these zones use the same
 * name servers, whether or not they exist yet.
 *
 * @throws {ClientError} if the account has no delegation set yet
 */
export async function listDelegations(context: ZonewrightContext, aws: Pick<AwsClients, 'route53' | 'sts'>) {
  if (context.environment.publicDomain === false)
    throw new ClientError(
      'refused',
      `Cannot list the NS records: context "${context.name}" has no public domain ("environment.publicDomain: false")`,
    );
  const { accountId } = await getCallerIdentity(aws);
  const [delegationSet = null] = await listDelegationSets(aws, accountId);
  if (delegationSet === null) {
    throw new ClientError(
      'refused',
      `Cannot list the NS records: account ${accountId} has no delegation set yet`,
      {
        expectation: `a first zone, or "aws route53 create-reusable-delegation-set --caller-reference ${delegationSetCallerReference(accountId)}"`,
      },
    );
  }
  const zones = zoneNumbersOfAccount(context.environment.zones).map(async (index) => {
    const named = await lookUpDelegation(
      context.dns,
      `${zoneName(index)}.${context.environment.domain}`,
      delegationSet,
    );
    const { domain, parent, actual } = named;
    return { domain, parent, actual, record: delegationRecord(domain, delegationSet.nameServers) };
  });
  return { delegationSet, zones: await Promise.all(zones) };
}
