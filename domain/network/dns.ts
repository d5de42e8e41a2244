/** What DNS answers, and who serves a name by it. Sockets are in `connections/dns-lookup.ts`. */

// RFC 1035, 3596
export const RECORD_TYPES = { A: 1, NS: 2, CNAME: 5, SOA: 6, TXT: 16, AAAA: 28 } as const;
export type RecordType = keyof typeof RECORD_TYPES;

export interface DnsAnswerRecord {
  /** In lower case, without the last dot. */
  readonly name: string;
  readonly type: number;
  readonly ttl: number;
  /** Addresses as text, names without the last dot, texts joined; hexadecimal for other types. */
  readonly value: string;
}

export interface DnsMessage {
  readonly id: number;
  readonly isTruncated: boolean;
  readonly isAuthoritative: boolean;
  /** 0 no error, 3 no such name. */
  readonly code: number;
  readonly answers: readonly DnsAnswerRecord[];
  readonly authority: readonly DnsAnswerRecord[];
  readonly additional: readonly DnsAnswerRecord[];
}

/** Asks DNS itself and not an API: what it answers is what the world sees. */
export interface Dns {
  /** Asks recursive resolvers. @throws {ZonewrightError} `CloudUnavailable` when none answers */
  resolve(name: string, type: RecordType, signal: AbortSignal): Promise<string[]>;
  /** Asks these name servers for what they themselves know. @throws {ZonewrightError} `CloudUnavailable` */
  askAuthority(
    nameServers: readonly string[],
    name: string,
    type: RecordType,
    signal: AbortSignal,
  ): Promise<DnsMessage>;
}

/** Values of one type; for addresses whatever name an alias led to. */
export const valuesOfType = (
  records: readonly DnsAnswerRecord[],
  type: RecordType,
  name?: string,
): string[] =>
  records
    .filter((record) => record.type === RECORD_TYPES[type])
    .filter((record) => type !== 'NS' || name === undefined || record.name === name.toLowerCase())
    .map(({ value }) => value)
    .toSorted();

export interface ServedDomain {
  readonly name: string;
  readonly nameServers: readonly string[];
}

/** The nearest of a domain and those above it that has working name servers; undefined where none has. */
export async function nearestServed(
  dns: Dns,
  domain: string,
  signal: AbortSignal,
): Promise<ServedDomain | undefined> {
  for (let name = plainName(domain); name !== ''; name = parentOf(name)) {
    const nameServers = await dns.resolve(name, 'NS', signal);
    if (nameServers.length > 0) return { name, nameServers };
  }
  return undefined;
}

export const parentOf = (name: string): string => name.split('.').slice(1).join('.');

/** Name servers that a domain's parent refers to for it; none where it does not know it. */
export async function delegatedTo(
  dns: Dns,
  parent: ServedDomain,
  domain: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { answers, authority } = await dns.askAuthority(parent.nameServers, domain, 'NS', signal);
  // A delegation is a referral, in the authority section; a server that also serves the domain answers itself.
  return [...new Set(valuesOfType([...answers, ...authority], 'NS', domain))];
}

/** A domain name as people write it: Route 53 answers `*` as `\052`, and servers end names with a dot. */
export const plainName = (name: string | undefined): string =>
  (name ?? '')
    .replaceAll(String.raw`\052`, '*')
    .replace(/\.$/, '')
    .toLowerCase();
