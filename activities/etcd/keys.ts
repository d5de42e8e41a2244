/** Lists the keys of a temporary etcd, page by page. */
import type { Etcd3 } from 'etcd3';
import { MINUTE } from '../../domain/durations.ts';

const PAGE_SIZE = 5_000;

/** Lists the keys below a prefix that ends in a slash. */
export const keysBelow = (etcd: Etcd3, prefix: string, signal: AbortSignal): AsyncGenerator<string> =>
  keysBetween(etcd, prefix, endOf(prefix), signal);

const endOf = (prefix: string): string => `${prefix.slice(0, -1)}0`;

/** The bookkeeping of the API server and of backups. */
const ROUTINE_KEYS = ['compact_rev_key', '/zonewright/backup'];

/** Lists the keys that are not below the prefix. */
export async function* keysOutside(etcd: Etcd3, prefix: string, signal: AbortSignal): AsyncGenerator<string> {
  for (const keys of [
    keysBetween(etcd, '\0', prefix, signal),
    keysBetween(etcd, endOf(prefix), '\0', signal),
  ])
    for await (const key of keys) if (!ROUTINE_KEYS.includes(key)) yield key;
}

/** @param end etcd reads a zero byte as "no end" */
async function* keysBetween(
  etcd: Etcd3,
  start: string,
  end: string,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const range = { range_end: Buffer.from(end), keys_only: true, limit: PAGE_SIZE };
  for (let key = Buffer.from(start); ;) {
    signal.throwIfAborted();
    const { kvs, more } = await etcd.kv.range({ ...range, key }, { deadline: Date.now() + 2 * MINUTE });
    for (const one of kvs) yield one.key.toString();
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    key = Buffer.concat([last.key, Buffer.alloc(1)]);
  }
}
