/** Writes the routes and certificates of Ingresses to the discovery etcd, as long as this border holds the lock. */
import type { Etcd3, IRequestOp } from 'etcd3';
import {
  ingressTableEtcdEntries,
  parseIngressTable,
  type IngressTable,
} from '../../domain/discovery/ingress-table.ts';
import {
  INGRESS_CERTIFICATES_PREFIX,
  INGRESS_CHANGED_KEY,
  INGRESS_LOCK_KEY,
  INGRESS_TABLE_PREFIX,
} from '../../domain/discovery/keys.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';
import { deleteOp, putOp } from '../discovery/transactions.ts';
import type { CertificateBundle } from './tls-secrets.ts';

/** etcd takes at most 128 operations and 1.5 MiB in one transaction. */
const MAX_OPERATIONS = 100;
const MAX_BYTES = 2 ** 20;

export class TableWriter {
  readonly #client: Etcd3;
  readonly #instanceId: string;
  #stored: ReadonlyMap<string, string> = new Map();
  #hasWritten = false;

  constructor(client: Etcd3, instanceId: string) {
    this.#client = client;
    this.#instanceId = instanceId;
  }

  /** Returns the stored table, or `undefined` if this etcd has none. */
  async load(): Promise<IngressTable | undefined> {
    const { byPrefix } = await readEtcdPrefixSnapshot(this.#client, [
      INGRESS_TABLE_PREFIX,
      INGRESS_CERTIFICATES_PREFIX,
    ]);
    const entries = [...byPrefix.values()].flat();
    this.#stored = new Map(entries.map(({ key, value }) => [key, value]));
    return (await this.#client.get(INGRESS_CHANGED_KEY).exists()) ? parseIngressTable(entries) : undefined;
  }

  async write(table: IngressTable, bundles: readonly CertificateBundle[]): Promise<void> {
    const pems = new Map(bundles.map(({ digest, pem }) => [digest, pem]));
    const certificates = [...table.ingresses.values()]
      .flatMap((one) => one.certificates)
      .flatMap(({ digest }): [string, string][] => {
        const key = INGRESS_CERTIFICATES_PREFIX + digest;
        const pem = pems.get(digest) ?? this.#stored.get(key);
        return pem === undefined ? [] : [[key, pem]];
      });
    const wanted = new Map([...certificates, ...ingressTableEtcdEntries(table)]);
    const changes = [
      ...[...wanted]
        .filter(([key, value]) => this.#stored.get(key) !== value)
        .map(([key, value]) => putOp(key, value)),
      ...[...this.#stored.keys()].filter((key) => !wanted.has(key)).map(deleteOp),
    ];
    // The previous holder of the lock may have died before it marked its last change.
    if (changes.length === 0 && this.#hasWritten) return;
    for (const batch of inBatches([...changes, putOp(INGRESS_CHANGED_KEY, new Date().toISOString())])) {
      const { succeeded } = await this.#client
        .if(INGRESS_LOCK_KEY, 'Value', '==', this.#instanceId)
        .then(...batch)
        .commit();
      if (!succeeded) throw new Error('cannot write the routes of Ingresses: this border has lost the lock');
    }
    this.#stored = wanted;
    this.#hasWritten = true;
  }
}

function* inBatches(operations: readonly IRequestOp[]): Generator<IRequestOp[]> {
  let batch: IRequestOp[] = [];
  let bytes: number = 0;
  for (const one of operations) {
    const size = one.request_put?.value?.length ?? 0;
    if (batch.length === MAX_OPERATIONS || bytes + size > MAX_BYTES) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(one);
    bytes += size;
  }
  yield batch;
}
