/** What the world and the account say of the name of a zone that is not there yet. */
import {
  ListHostedZonesCommand,
  ListReusableDelegationSetsCommand,
  type HostedZone,
} from '@aws-sdk/client-route-53';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { DnsLookup, type DnsSettings } from '../../connections/dns-lookup.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { delegatedTo, nearestServed, parentOf, plainName } from '../../domain/network/dns.ts';
import { InvalidInput, ZonewrightError, type InputIssue } from '../../domain/errors.ts';
import { allPages } from '../../domain/pages.ts';
import {
  delegationRecord,
  delegationSetReference,
  hostedIndices,
  parentIssues,
  type DelegationSet,
  type Naming,
} from '../../domain/zone/dns/delegation.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { callerOf } from '../account.ts';

type Aws = Pick<AwsClients, 'route53'>;

/** @throws {InvalidInput} where Route 53 would refuse the zone's hosted zone, or nobody could delegate it */
export async function namingOf(
  context: ZonewrightContext,
  aws: AwsClients,
  accountId: string,
  domain: string,
  file: string,
): Promise<Naming> {
  const set = await delegationSetOf(aws, accountId);
  const [naming, issues] = await Promise.all([
    nameZone(context.dns, domain, set),
    conflictIssues(aws, domain, set),
  ]);
  if (issues.length > 0) throw new InvalidInput(`account ${accountId}`, issues);
  const missing = parentIssues(naming);
  if (missing.length > 0) throw new InvalidInput(file, missing);
  return naming;
}

async function delegationSetOf({ route53 }: Aws, accountId: string): Promise<DelegationSet | null> {
  const sets = await allPages(async (Marker) => {
    const page = await route53.send(new ListReusableDelegationSetsCommand({ Marker }));
    return { items: page.DelegationSets ?? [], next: page.IsTruncated ? page.NextMarker : undefined };
  });
  const found = sets.find(({ CallerReference }) => CallerReference === delegationSetReference(accountId));
  if (found === undefined) return null;
  return {
    id: found.Id?.split('/').at(-1) ?? '',
    nameServers: (found.NameServers ?? []).map(plainName).toSorted(),
  };
}

/** Asks the world about a zone's name; whoever does not answer keeps nobody from planning. */
export async function nameZone(
  settings: DnsSettings | undefined,
  domain: string,
  delegationSet: DelegationSet | null,
): Promise<Naming> {
  const dns = new DnsLookup(settings);
  const signal = AbortSignal.timeout(5_000);
  try {
    const parent = (await nearestServed(dns, parentOf(domain), signal)) ?? null;
    const actual = parent === null ? [] : await delegatedTo(dns, parent, domain, signal);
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
 * Route 53 refuses two hosted zones that have name servers in common where one contains the other.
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
    const other = plainName(Name);
    if (!isWithin(other, domain) && !isWithin(domain, other)) return [];
    const expected =
      other === domain
        ? `no hosted zone of "${domain}" yet: look whose it is, and delete it where nobody needs it`
        : `none that contains "${domain}" or lies in it, since Route 53 refuses such two: give "${other}" a hosted zone with name servers of its own, made without a delegation set`;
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
 * What the domain above must say of each zone that this account hosts. Its zones have the same name servers, whichever of
 * them there are.
 *
 * @throws {ClientError} while the account has no delegation set
 */
export async function delegations(context: ZonewrightContext, aws: Pick<AwsClients, 'route53' | 'sts'>) {
  const { accountId } = await callerOf(aws);
  const delegationSet = await delegationSetOf(aws, accountId);
  if (delegationSet === null) {
    throw new ClientError(
      EXIT.refused,
      `Cannot name records: account ${accountId} has no delegation set yet`,
      {
        expectation: `a first zone, or "aws route53 create-reusable-delegation-set --caller-reference ${delegationSetReference(accountId)}"`,
      },
    );
  }
  const zones = hostedIndices(context.environment.zones).map(async (index) => {
    const named = await nameZone(
      context.dns,
      `${zoneName(index)}.${context.environment.domain}`,
      delegationSet,
    );
    const { domain, parent, actual } = named;
    return { domain, parent, actual, record: delegationRecord(domain, delegationSet.nameServers) };
  });
  return { delegationSet, zones: await Promise.all(zones) };
}
