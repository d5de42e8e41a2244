import { Context } from '@temporalio/activity';
import {
  delegatedTo,
  nearestServed,
  parentOf,
  plainName,
  valuesOfType,
  type Dns,
  type RecordType,
} from '../../domain/network/dns.ts';
import { NotYet } from '../../domain/errors.ts';
import { zoneFileLines } from '../../domain/resources/dns-records.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { delegationRecord } from '../../domain/zone/dns/delegation.ts';
import { stillLed, type StillLed } from '../../domain/zone/dns/live-records.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustReadManifest } from '../cloud/store/manifests.ts';
import { nameSources } from '../cloud/aws/dns-sources.ts';
import { surelyNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface DelegationCheck {
  /** Domain that shall be delegated, e.g. `zone03.prod.example.com`. */
  readonly domain: string;
  /** Name servers that its parent shall name. */
  readonly nameServers: readonly string[];
  /** Nearest domain that may be the parent; the domain without its first label otherwise. */
  readonly startAt?: string;
}

interface Answer {
  readonly name: string;
  readonly type: RecordType;
  readonly values: readonly string[];
  /** What else is right, where a name leads to several places by turns. */
  readonly or?: readonly (readonly string[])[];
}

export interface NamesCheck {
  /** Domain whose name servers are asked, e.g. `prod.example.com`. */
  readonly domain: string;
  /** What each of them shall answer; no values for what is gone. */
  readonly answers: readonly Answer[];
  /** When resolvers have forgotten what was there before, ISO 8601. */
  readonly forgottenAt: string;
}

const DELAY_MS = 10_000;

/** What the world sees of our names: asked of DNS, since an API says only what was written. */
export const dnsQueries = ({ dns, pollMs }: Pick<ActivitySettings, 'dns' | 'pollMs'>) => ({
  /** Waits until the parent's own name servers delegate the domain to exactly these; says which records to add. */
  'dns.delegated': asActivity('check delegation', async (check: DelegationCheck) => {
    const signal = Context.current().cancellationSignal;
    const domain = plainName(check.domain);
    const expected = check.nameServers.map(plainName).toSorted();
    const parent = await mustBeServed(dns, check.startAt ?? parentOf(domain), signal);
    const actual = await delegatedTo(dns, parent, domain, signal);
    if (actual.join() === expected.join()) return { parent: parent.name, nameServers: actual };
    const now = actual.length === 0 ? 'no name servers' : actual.join(', ');
    throw new NotYet(
      `"${parent.name}" does not delegate "${domain}" yet: it names ${now}; expected in zone "${parent.name}":\n${zoneFileLines(delegationRecord(domain, expected)).join('\n')}`,
      Math.max(pollMs, DELAY_MS),
      { parent: parent.name, actual, expected },
    );
  }),

  /** Waits until every name server of a domain answers so, and until nobody can remember another answer. */
  'dns.leads': asActivity('check names', async ({ domain, answers, forgottenAt }: NamesCheck) => {
    const signal = Context.current().cancellationSignal;
    const { nameServers } = await mustBeServed(dns, domain, signal);
    const asked = nameServers.flatMap((server) =>
      answers.map((answer) => wrongAnswer(dns, server, answer, signal)),
    );
    const [wrong] = (await Promise.all(asked)).filter((one) => one !== undefined);
    if (wrong !== undefined) throw new NotYet(wrong, pollMs);
    const leftMs = Date.parse(forgottenAt) - surelyNow();
    if (leftMs > 0) throw new NotYet(`resolvers may remember the old answer until ${forgottenAt}`, leftMs);
    return { nameServers };
  }),
});

async function mustBeServed(dns: Dns, domain: string, signal: AbortSignal) {
  const served = await nearestServed(dns, domain, signal);
  if (served !== undefined) return served;
  throw new NotYet(`waiting until "${domain}" or a domain above it has name servers`, DELAY_MS);
}

/** What a name server answers otherwise than it shall; any name has the answer of a wildcard. */
async function wrongAnswer(
  dns: Dns,
  server: string,
  { name, type, values, or = [] }: Answer,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { answers } = await dns.askAuthority([server], name.replace('*', 'any-name'), type, signal);
  const now = textOf(valuesOfType(answers, type));
  const expected = [values, ...or].map(textOf);
  if (expected.includes(now)) return undefined;
  return `${server} answers ${now || 'nothing'} for "${name}", expected ${expected.join(' or ') || 'nothing'}`;
}

const textOf = (values: readonly string[]): string => values.toSorted().join(', ');

export interface NamesWanted {
  readonly bucket: string;
  readonly zone: string;
  /** Asked for beside the wildcard and the domain, where the records cannot be read. */
  readonly names: readonly string[];
}

export const stillLedQueries = (
  { s3, route53 }: Pick<Clients, 's3' | 'route53'>,
  { dns }: Pick<ActivitySettings, 'dns'>,
) => ({
  /** Names of the environment that lead to a zone now. */
  'names.led': asActivity(
    'look which names lead to the zone',
    async ({ bucket, zone, names }: NamesWanted): Promise<StillLed> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await mustReadManifest(s3, { bucket, key: manifestKey(zone) }, signal);
      return stillLed(manifest, nameSources(route53, dns, signal), names);
    },
  ),
});
