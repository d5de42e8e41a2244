import type { Etcd3 } from 'etcd3';
import type { X509Certificate } from 'node:crypto';
import { RECENTLY_RENEWED_PREFIX } from '../../domain/discovery/keys.ts';

/** Blocks new orders for a host for 1/40 of its certificate's lifetime, with an etcd lease that ignores clock skew. */
export async function markCertificateRecentlyIssued(
  client: Etcd3,
  host: string,
  { validFrom, validTo }: X509Certificate,
): Promise<void> {
  const seconds = Math.ceil((Date.parse(validTo) - Date.parse(validFrom)) / 40_000);
  const lease = client.lease(seconds, { autoKeepAlive: false });
  await lease.put(`${RECENTLY_RENEWED_PREFIX}${host}`).value('').exec();
}

/** Whether a host's certificate is too new to be ordered again. @param entries the etcd entries under `/https/` */
export const wasCertificateRecentlyIssued = (
  host: string,
  entries: readonly { readonly key: string }[],
): boolean => entries.some(({ key }) => key === `${RECENTLY_RENEWED_PREFIX}${host}`);
