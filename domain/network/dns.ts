/** DNS messages and names. The network code is in `connections/dns-lookup.ts`. */

// The numeric codes of DNS record types, from RFC 1035 and RFC 3596.
export const RECORD_TYPES = { A: 1, NS: 2, CNAME: 5, SOA: 6, TXT: 16, AAAA: 28 } as const;
export type RecordType = keyof typeof RECORD_TYPES;

export interface DnsAnswerRecord {
  /** The record's name, in lower case and without the trailing dot. */
  readonly name: string;
  readonly type: number;
  readonly ttl: number;
  /** An address, a name without the final dot, or joined TXT strings; hexadecimal for other types. */
  readonly value: string;
}

export interface DnsMessage {
  readonly id: number;
  readonly isTruncated: boolean;
  readonly isAuthoritative: boolean;
  /** The DNS response code (RCODE): 0 is NOERROR, 3 is NXDOMAIN. */
  readonly code: number;
  readonly answers: readonly DnsAnswerRecord[];
  readonly authority: readonly DnsAnswerRecord[];
  readonly additional: readonly DnsAnswerRecord[];
}

/** Queries DNS itself instead of the Route 53 API, so the results are what clients on the internet see. */
export interface Dns {
  /** Queries recursive resolvers. @throws {ZonewrightError} `CloudUnavailable` if none responds */
  resolve(name: string, type: RecordType, signal: AbortSignal): Promise<string[]>;
  /** Queries these name servers without recursion. @throws {ZonewrightError} `CloudUnavailable` */
  askAuthority(
    nameServers: readonly string[],
    name: string,
    type: RecordType,
    signal: AbortSignal,
  ): Promise<DnsMessage>;
}

/**
 * The sorted values of the records of one type. Only NS records are filtered by name, so addresses can follow a CNAME.
 */
export const dnsRecordValues = (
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

export const parentDomain = (name: string): string => name.split('.').slice(1).join('.');

/** Normalizes a domain name. Route 53 returns `*` as `\052`, and servers end names with a dot. */
export const normalizeDnsName = (name: string | undefined): string =>
  (name ?? '')
    .replaceAll(String.raw`\052`, '*')
    .replace(/\.$/, '')
    .toLowerCase();
