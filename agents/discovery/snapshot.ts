import type { Etcd3, IKeyValue } from 'etcd3';
import { prefixRangeEnd } from '../../domain/discovery/keys.ts';
import type { EtcdEntry } from '../../domain/discovery/values.ts';

export interface EtcdPrefixSnapshot {
  /** The etcd revision of the read. */
  readonly revision: number;
  /** The entries under each prefix, sorted by key. */
  readonly byPrefix: ReadonlyMap<string, readonly EtcdEntry[]>;
}

/** Reads all keys under several prefixes at a single revision. */
export async function readEtcdPrefixSnapshot(
  client: Etcd3,
  prefixes: readonly string[],
): Promise<EtcdPrefixSnapshot> {
  const { header, responses } = await client.kv.txn({
    compare: [],
    failure: [],
    success: prefixes.map((prefix) => ({
      request_range: {
        key: Buffer.from(prefix),
        range_end: Buffer.from(prefixRangeEnd(prefix)),
        sort_target: 'Key',
        sort_order: 'Ascend',
      },
    })),
  });
  const below = prefixes.map(
    (prefix, at) => [prefix, (responses[at]?.response_range?.kvs ?? []).map(entryOf)] as const,
  );
  return { revision: Number(header.revision), byPrefix: new Map(below) };
}

const entryOf = ({ key, value, create_revision }: IKeyValue): EtcdEntry => ({
  key: key.toString(),
  value: value.toString(),
  created: Number(create_revision),
});
