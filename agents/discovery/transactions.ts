/** Builds and commits the operations of etcd transactions. */
import type { Etcd3, IRequestOp } from 'etcd3';

export const putOp = (key: string, value: string): IRequestOp => ({
  request_put: { key: Buffer.from(key), value: Buffer.from(value) },
});
export const deleteOp = (key: string): IRequestOp => ({ request_delete_range: { key: Buffer.from(key) } });

/** etcd allows at most 128 operations in a transaction. */
const BATCH_SIZE = 100;

/**
 * Commits the operations in order, in a single transaction if they fit.
 *
 * @param trailer operations to append to every transaction
 */
export async function commitInBatches(
  client: Etcd3,
  operations: readonly IRequestOp[],
  trailer: readonly IRequestOp[] = [],
): Promise<void> {
  for (let at = 0; at < operations.length; at += BATCH_SIZE) {
    const success = [...operations.slice(at, at + BATCH_SIZE), ...trailer];
    await client.kv.txn({ compare: [], failure: [], success });
  }
}
