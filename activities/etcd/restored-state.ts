/** Reads from a temporary etcd what a proof compares with the snapshot's record. */
import type { Etcd3 } from 'etcd3';
import type { EtcdStateHash, SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { RestoredState } from '../../domain/etcd/proof.ts';
import { countKeysAtRevision, hashAtRevision, sampleAtRevision } from './state.ts';

export async function readRestoredState(
  client: Etcd3,
  { nonce, revision, hash, sample }: SnapshotRecord,
): Promise<RestoredState> {
  const { header } = await client.maintenance.status();
  const asReason = (error: unknown) => ({ because: (error as Error).message });
  return {
    revision: header.revision,
    nonce: nonce && (await nonceAt(client, nonce)),
    keys: await countKeysAtRevision(client, revision).catch(asReason),
    hash: sample === undefined ? await hashAsOf(client, revision, hash).catch(asReason) : hash,
    sample: sample && (await sampleAtRevision(client, revision).catch(asReason)),
  };
}

/**
 * Reads the nonce at its own revision, because another backup may have overwritten it since.
 * Falls back to the current value if that revision has been compacted.
 */
async function nonceAt(client: Etcd3, { key, revision }: NonNullable<SnapshotRecord['nonce']>) {
  const at = client.get(key).revision(revision).exec();
  const [kv] = (await at.catch(() => client.get(key).exec())).kvs;
  return kv && { value: kv.value.toString(), revision: kv.mod_revision };
}

/** Hashes the restored data at a revision, after compacting it as far as the source etcd was when it was hashed. */
async function hashAsOf(
  client: Etcd3,
  revision: string,
  { compactRevision }: EtcdStateHash,
): Promise<EtcdStateHash> {
  const hash = await hashAtRevision(client, revision);
  if (BigInt(hash.compactRevision) >= BigInt(compactRevision)) return hash;
  await client.kv.compact({ revision: compactRevision });
  return hashAtRevision(client, revision);
}
