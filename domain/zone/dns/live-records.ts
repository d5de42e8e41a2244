/** The environment's DNS records that point at a zone, including records that zonewright did not create. */

export interface LiveDnsRecords {
  /** The DNS names that point at the zone, limited to the first 20. */
  readonly names: readonly string[];
  /** Whether DNS lookups were answered. Set only if the hosted zone is in another account and cannot be listed. */
  readonly elsewhere?: 'answered' | 'silent';
  /** Where clients reach a zone without a public domain, as text. */
  readonly ingress?: string;
}

/** Why the zone cannot be destroyed, or `undefined` if no known record points at it. */
export const whyDnsRecordsBlockDestroy = ({ names }: LiveDnsRecords): string | undefined =>
  names.length === 0 ? undefined : `DNS records of its environment point at it: ${names.join(', ')}`;

/** Returns a warning that some DNS records could not be checked, or `undefined` if all records were read. */
export function uncheckedDnsRecordsWarning(
  zone: string,
  { elsewhere, ingress }: LiveDnsRecords,
): string | undefined {
  if (ingress !== undefined)
    return `clients of ${zone} may still use ${ingress}, which zonewright cannot see without a public domain`;
  if (elsewhere === undefined) return undefined;
  const why =
    elsewhere === 'silent'
      ? 'DNS does not respond, so any of them'
      : 'only the wildcard, the apex and "environment.names" were looked up, so others';
  return `the environment's DNS records are hosted elsewhere, and ${why} may point at ${zone}`;
}
