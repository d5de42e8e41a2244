/**
 * The storage quota of services in the discovery etcd. Routing depends on the same etcd, which rejects all writes once
 * it is full.
 */
import { z } from 'zod';
import { formatTime } from '../text/time.ts';
import { OVER_QUOTA_PREFIX } from './keys.ts';
import type { EtcdEntry } from './values.ts';

/** The quota of a service below `/coordination/<service>/`, in bytes of keys and values. */
export const SERVICE_QUOTA_BYTES = 64 * 2 ** 20;
/** A service that exceeded its quota can write again once its data shrinks to this size. The gap prevents flapping. */
export const QUOTA_LOW_WATERMARK_BYTES = SERVICE_QUOTA_BYTES / 2;

/** `/overfull/<service>` marks a service that is over its quota. It can still read. */
const overQuotaMarkerSchema = z.object({ since: z.iso.datetime() });

/** Parses the over-quota markers into the time at which each service exceeded its quota, keyed by service name. */
export const readOverQuotaMarkers = (
  entries: readonly Pick<EtcdEntry, 'key' | 'value'>[],
): Record<string, string> =>
  Object.fromEntries(
    entries.map(({ key, value }) => [
      key.slice(OVER_QUOTA_PREFIX.length),
      overQuotaMarkerSchema.parse(JSON.parse(value)).since,
    ]),
  );

export const overQuotaText = (service: string, since: string): string =>
  `"${service}" stores more than ${SERVICE_QUOTA_BYTES / 2 ** 20} MB in the zone's etcd, and has been read-only there since ${formatTime(since)}`;
