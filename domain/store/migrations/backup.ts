/** The documents in `zones/<zone>/backups/<backup>/`. */
import { type RawDocument } from '../formats.ts';
import { isRecord } from '../../unknown-values.ts';

/**
 * Release 0.1.0 measured keys and `hashes` at the nonce's revision, before and after the snapshot, and recorded no
 * alarms. The last hash is the most compacted one. A proof compares it only with a hash at the same compaction
 * revision.
 */
export function withSingleHash(record: RawDocument): RawDocument {
  const { hashes, nonce } = record;
  if ('hash' in record || !Array.isArray(hashes) || !isRecord(nonce)) return record;
  return { ...record, alarms: [], revision: nonce['revision'], hash: hashes.at(-1) };
}

/** Release 0.1.0 said "proven" even if some checks could not be compared. */
export function withPartialVerdict(proof: RawDocument): RawDocument {
  const { verdict, checks } = proof;
  const isPartial =
    Array.isArray(checks) && checks.some((check) => isRecord(check) && check['outcome'] === 'not compared');
  return verdict === 'proven' && isPartial ? { ...proof, verdict: 'partly proven' } : proof;
}

/** Releases before 0.5.0 did not mark a safety backup in `backup.json`, but named it after the restore. */
export const isNamedAfterRestore = (backup: string): boolean => backup.startsWith('restore-');
