import type { Etcd3 } from 'etcd3';
import { parseIngressTable, type IngressTable } from '../../domain/discovery/ingress-table.ts';
import { INGRESS_CHANGED_KEY, INGRESS_TABLE_PREFIX } from '../../domain/discovery/keys.ts';
import { readEtcdPrefixSnapshot } from './snapshot.ts';

export interface StoredIngressTable extends IngressTable {
  /** The etcd revision of the table's last change. */
  readonly revision: number;
}

/** Reads the routes of Ingresses, but only when they have changed. */
export class IngressTableReader {
  #last: { readonly change: string; readonly table: StoredIngressTable } | undefined;

  /** Returns `undefined` until the ingress controller has written the table to this etcd. */
  async read(client: Etcd3): Promise<StoredIngressTable | undefined> {
    const [changed] = (await client.get(INGRESS_CHANGED_KEY).exec()).kvs;
    if (changed === undefined) return undefined;
    const change = `${changed.mod_revision} ${changed.value.toString()}`;
    if (this.#last?.change !== change) {
      const { byPrefix } = await readEtcdPrefixSnapshot(client, [INGRESS_TABLE_PREFIX]);
      const table = parseIngressTable(byPrefix.get(INGRESS_TABLE_PREFIX) ?? []);
      this.#last = { change, table: { ...table, revision: Number(changed.mod_revision) } };
    }
    return this.#last.table;
  }
}
