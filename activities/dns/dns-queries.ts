import { Context } from '@temporalio/activity';
import {
  delegatedNameServers,
  closestDomainWithNameServers,
  findLiveRecords,
} from '../../connections/state/dns.ts';
import {
  parentDomain,
  normalizeDnsName,
  dnsRecordValues,
  type Dns,
  type RecordType,
} from '../../domain/network/dns.ts';
import { NotYet } from '../../domain/errors.ts';
import { zoneFileLines } from '../../domain/resources/dns-records.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { delegationRecord } from '../../domain/zone/dns/delegation.ts';
import type { LiveDnsRecords } from '../../domain/zone/dns/live-records.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { createDnsRecordLookups } from '../cloud/aws/dns-sources.ts';
import { minOfLocalAndTemporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface DelegationCheck {
  /** Domain to be delegated, e.g. `zone03.prod.example.com`. */
  readonly domain: string;
  /** Name servers that the parent zone must delegate to. */
  readonly nameServers: readonly string[];
  /** Where the search for the parent zone starts. Default: the domain without its first label. */
  readonly startAt?: string;
}

interface ExpectedAnswer {
  readonly name: string;
  readonly type: RecordType;
  readonly values: readonly string[];
  /** Other acceptable answers, for weighted records. */
  readonly or?: readonly (readonly string[])[];
}

export interface DnsRecordsCheck {
  /** Domain whose name servers are queried, e.g. `prod.example.com`. */
  readonly domain: string;
  /** The answers expected from each name server. A deleted record has no values. */
  readonly answers: readonly ExpectedAnswer[];
  /** When the old records have expired from resolver caches, ISO 8601. */
  readonly forgottenAt: string;
}

const DELAY_MS = 10_000;

/** Checks records by querying DNS. The Route 53 API only shows what was written, not what is being served. */
export const dnsQueries = ({ dns, pollMs }: Pick<ActivitySettings, 'dns' | 'pollMs'>) => ({
  /**
   * Waits until the parent zone's name servers delegate the domain to exactly the given name servers.
   * Until then, the wait reason lists the NS records to add.
   */
  'dns.delegated': asActivity('check the DNS delegation', async (check: DelegationCheck) => {
    const signal = Context.current().cancellationSignal;
    const domain = normalizeDnsName(check.domain);
    const expected = check.nameServers.map(normalizeDnsName).toSorted();
    const parent = await requireNameServers(dns, check.startAt ?? parentDomain(domain), signal);
    const actual = await delegatedNameServers(dns, parent, domain, signal);
    if (actual.join() === expected.join()) return { parent: parent.name, nameServers: actual };
    const now = actual.length === 0 ? 'no name servers' : actual.join(', ');
    throw new NotYet(
      `"${parent.name}" does not delegate "${domain}" yet: it returns ${now}; expected in zone "${parent.name}":\n${zoneFileLines(delegationRecord(domain, expected)).join('\n')}`,
      Math.max(pollMs, DELAY_MS),
      { parent: parent.name, actual, expected },
    );
  }),

  /** Waits until every name server of the domain returns the expected answers and cached old answers have expired. */
  'dns.leads': asActivity('check DNS records', async ({ domain, answers, forgottenAt }: DnsRecordsCheck) => {
    const signal = Context.current().cancellationSignal;
    const { nameServers } = await requireNameServers(dns, domain, signal);
    const queries = nameServers.flatMap((server) =>
      answers.map((answer) => wrongAnswer(dns, server, answer, signal)),
    );
    const [wrong] = (await Promise.all(queries)).filter((one) => one !== undefined);
    if (wrong !== undefined) throw new NotYet(wrong, pollMs);
    const leftMs = Date.parse(forgottenAt) - minOfLocalAndTemporalNow();
    if (leftMs > 0) throw new NotYet(`resolvers may cache the old answer until ${forgottenAt}`, leftMs);
    return { nameServers };
  }),
});

async function requireNameServers(dns: Dns, domain: string, signal: AbortSignal) {
  const served = await closestDomainWithNameServers(dns, domain, signal);
  if (served !== undefined) return served;
  throw new NotYet(`waiting until "${domain}" or a parent domain has name servers`, DELAY_MS);
}

/** Describes how a name server's answer differs from the expected one. Tests a wildcard with an arbitrary name. */
async function wrongAnswer(
  dns: Dns,
  server: string,
  { name, type, values, or = [] }: ExpectedAnswer,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { answers } = await dns.askAuthority([server], name.replace('*', 'any-name'), type, signal);
  const now = textOf(dnsRecordValues(answers, type));
  const expected = [values, ...or].map(textOf);
  if (expected.includes(now)) return undefined;
  return `${server} answers ${now || 'nothing'} for "${name}", expected ${expected.join(' or ') || 'nothing'}`;
}

const textOf = (values: readonly string[]): string => values.toSorted().join(', ');

export interface ZoneRecordsQuery {
  readonly bucket: string;
  readonly zone: string;
  /** Names to query, besides the wildcard and the domain itself, if the records cannot be read from Route 53. */
  readonly names: readonly string[];
}

export const environmentDnsQueries = (
  { s3, route53 }: Pick<WorkerAwsClients, 's3' | 'route53'>,
  { dns }: Pick<ActivitySettings, 'dns'>,
) => ({
  /** Finds the environment's DNS records that currently point at the zone. */
  'names.led': asActivity(
    'find the DNS records that point at the zone',
    async ({ bucket, zone, names }: ZoneRecordsQuery): Promise<LiveDnsRecords> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
      return findLiveRecords(manifest, createDnsRecordLookups(route53, dns, signal), names);
    },
  ),
});
