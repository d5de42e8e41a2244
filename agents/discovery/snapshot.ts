import type { Etcd3, IKeyValue } from 'etcd3';
import { endOf } from '../../domain/discovery/keys.ts';
import type { Entry } from '../../domain/discovery/values.ts';

export interface Snapshot {
  /** The etcd revision of the read. */
  readonly revision: number;
  /** The entries under each prefix, sorted by key. */
  readonly below: ReadonlyMap<string, readonly Entry[]>;
}

/** Reads all keys under several prefixes at a single revision. */
export async function readBelow(client: Etcd3, prefixes: readonly string[]): Promise<Snapshot> {
  const { header, responses } = await client.kv.txn({
    compare: [],
    failure: [],
    success: prefixes.map((prefix) => ({
      request_range: {
        key: Buffer.from(prefix),
        range_end: Buffer.from(endOf(prefix)),
        sort_target: 'Key',
        sort_order: 'Ascend',
      },
    })),
  });
  const below = prefixes.map(
    (prefix, at) => [prefix, (responses[at]?.response_range?.kvs ?? []).map(entryOf)] as const,
  );
  return { revision: Number(header.revision), below: new Map(below) };
}

const entryOf = ({ key, value, create_revision }: IKeyValue): Entry => ({
  key: key.toString(),
  value: value.toString(),
  created: Number(create_revision),
});
