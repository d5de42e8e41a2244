/** Certificates for public host names: which names need one, their stored status, and when to order or retry. */
import { DAY, HOUR, MINUTE } from '../durations.ts';
import { CERTIFICATE_STATUS_PREFIX } from './keys.ts';
import {
  publicCertificateSchema,
  type EtcdEntry,
  type PublicCertificate,
  type PublicCertificates,
  type ServiceRoutes,
} from './values.ts';
import { wildcardOf } from './ingress-table.ts';

/** Parses the status of each public certificate from etcd. Unreadable entries are skipped, which causes a new order. */
export const readPublicCertificates = (entries: readonly EtcdEntry[]): PublicCertificates =>
  Object.fromEntries(
    entries.flatMap(({ key, value }) => {
      if (!key.startsWith(CERTIFICATE_STATUS_PREFIX)) return [];
      const { data } = publicCertificateSchema.safeParse(jsonOf(value));
      return data === undefined ? [] : [[key.slice(CERTIFICATE_STATUS_PREFIX.length), data]];
    }),
  );

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export interface PublicDomains {
  /** The zone's own DNS domain. Its borders have host names under this domain. */
  readonly domain: string;
  /** The public DNS domain. Services have host names under this domain. */
  readonly publicDomain: string;
  /** `dns` orders one wildcard certificate per domain with the DNS-01 challenge. */
  readonly challenge?: 'dns' | undefined;
}

/**
 * The host names that need a certificate, starting with the border's. Empty if the zone serves nothing over HTTP.
 *
 * @param ingressHosts the hosts of Ingresses that have no certificate from a Secret
 */
export function publicHostNames(
  services: ServiceRoutes,
  { domain, publicDomain, challenge }: PublicDomains,
  ingressHosts: readonly string[] = [],
): string[] {
  const byName = [...services].filter(([, { scheme }]) => scheme !== 'tcp');
  if (byName.length + ingressHosts.length === 0) return [];
  const own =
    challenge === 'dns'
      ? [`*.${domain}`, `*.${publicDomain}`]
      : [
          `border.${domain}`,
          ...byName.flatMap(([service, view]) => [`${service}.${publicDomain}`, ...view.names]),
        ];
  // An HTTP challenge cannot prove a wildcard.
  const others = ingressHosts.filter((host) => /^[^*]+\./.test(host) && !own.includes(wildcardOf(host)));
  return [...new Set([...own, ...others])];
}

/** When a certificate is next ordered, in milliseconds since the epoch; 0 if it has no status yet. */
export const nextCertificateOrderTime = ({ renewAt, retryAt }: Partial<PublicCertificate> = {}): number =>
  Date.parse(retryAt ?? renewAt ?? new Date(0).toISOString());

/**
 * When to retry a failed order. Let's Encrypt allows five failures per name and hour; this backoff causes at most four.
 * After a rate limit error, waits until the time in the error, or else six hours.
 * https://letsencrypt.org/docs/rate-limits/
 */
export function certificateOrderRetryTime(error: string, failures: number, now: number): number {
  const backoffMs = Math.min(5 * MINUTE * 2 ** (failures - 1), DAY);
  if (!/rateLimited|too many/i.test(error)) return now + backoffMs;
  const [, retryTime = ''] = /retry after (\d{4}-\d{2}-\d{2}[T ]\d{2}:\d{2}:\d{2})/i.exec(error) ?? [];
  const until = Date.parse(`${retryTime.replace(' ', 'T')}Z`);
  return Math.max(Number.isNaN(until) ? now + 6 * HOUR : until, now + backoffMs);
}
