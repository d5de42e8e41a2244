/**
 * Services that keep more in the discovery etcd than there is room for. Routers are told by the same etcd, which takes no
 * writes at all once it is full.
 */
import { z } from 'zod';
import { moment } from '../text/time.ts';
import { OVERFULL } from './keys.ts';
import type { Entry } from './values.ts';

/** What a service may keep below `/coordination/<service>/`, keys and values, bytes. */
export const COORDINATION_BYTES = 64 * 2 ** 20;
/** It may write again once it keeps no more than this, so that it does not hang on the limit. */
export const SMALL_AGAIN_BYTES = COORDINATION_BYTES / 2;

/** `/overfull/<service>`: it may still read. */
export const overfullSchema = z.object({ since: z.iso.datetime() });

/** Since when, by service. */
export const readOverfull = (entries: readonly Pick<Entry, 'key' | 'value'>[]): Record<string, string> =>
  Object.fromEntries(
    entries.map(({ key, value }) => [
      key.slice(OVERFULL.length),
      overfullSchema.parse(JSON.parse(value)).since,
    ]),
  );

export const overfullText = (service: string, since: string): string =>
  `"${service}" keeps more than ${COORDINATION_BYTES / 2 ** 20} MB in the zone's etcd, and may write nothing there since ${moment(since)}`;
