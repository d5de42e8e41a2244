/** Converts the documents that release 0.1.0 stored to their current form. */
import { isJsonObject, type RawDocument } from '../store/formats.ts';

/**
 * Release 0.1.0 measured keys and `hashes` at the nonce's revision, before and after the snapshot, and recorded no
 * alarms. The last hash is the most compacted one. A proof compares it only with a hash at the same compaction
 * revision.
 */
export function withSingleHash(record: RawDocument): RawDocument {
  const { hashes, nonce } = record;
  if ('hash' in record || !Array.isArray(hashes) || !isJsonObject(nonce)) return record;
  return { ...record, alarms: [], revision: nonce['revision'], hash: hashes.at(-1) };
}

/** Migrates a proof record of release 0.1.0, which said "proven" even if some checks could not be compared. */
export function withPartialVerdict(proof: RawDocument): RawDocument {
  const { verdict, checks } = proof;
  const isPartial =
    Array.isArray(checks) &&
    checks.some((check) => isJsonObject(check) && check['outcome'] === 'not compared');
  return verdict === 'proven' && isPartial ? { ...proof, verdict: 'partly proven' } : proof;
}

/**
 * Migrates a lock document of release 0.1.0, which stored only the last lease and never cleared it, by giving it an
 * empty holder list. The next `keeper.settle` then raises the lease number, which fences off any 0.1.0 operation still
 * running.
 */
export function withHolders(fence: RawDocument): RawDocument {
  return 'holders' in fence || 'since' in fence ? fence : { ...fence, since: '', holders: [] };
}
