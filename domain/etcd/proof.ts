import type { Canary, ProofCheck, ProofRecord, SnapshotRecord, EtcdStateHash } from './backup.ts';

/**
 * The state of a temporary etcd after the snapshot was restored into it. `because` explains a value that is unavailable.
 */
export interface RestoredState {
  readonly revision: string;
  readonly nonce: { readonly value: string; readonly revision: string } | undefined;
  readonly keys: string | { readonly because: string };
  readonly hash: EtcdStateHash | { readonly because: string };
  /** Present if the record has a sample. */
  readonly sample?: string | { readonly because: string } | undefined;
}

/** The canary Secret as an API server on the restored etcd returned it, or why it could not. */
export type RestoredCanary = (Canary & { readonly isEncrypted: boolean }) | { readonly because: string };

/** The results of a proof's stages. Each stage runs only if the previous one succeeded. */
export interface ProofEvidence {
  /** The downloaded object; absent if the bucket lacks it. */
  readonly object?: { readonly sha256: string; readonly bytes: number };
  /** The error if etcdutl could not restore the snapshot, or etcd could not start from the restored data. */
  readonly refused?: string;
  readonly restored?: RestoredState;
  readonly canary?: RestoredCanary;
}

/** Compares a snapshot's record with the results of restoring it. */
export function checkRestoredSnapshot(
  record: SnapshotRecord,
  { object, refused, restored, canary }: ProofEvidence,
): ProofCheck[] {
  if (object === undefined) {
    const text = `"${record.key}" is not in the bucket`;
    return [{ check: 'object', outcome: 'differs', text }];
  }
  const checks = [
    compared('size', object.bytes, record.bytes),
    compared('SHA-256', object.sha256, record.sha256),
  ];
  if (refused !== undefined) checks.push({ check: 'restore', outcome: 'differs', text: refused });
  if (restored !== undefined) checks.push(...stateChecks(record, restored));
  if (canary !== undefined && record.canary !== undefined) checks.push(canaryCheck(record.canary, canary));
  return checks;
}

function canaryCheck(written: Canary, found: RestoredCanary): ProofCheck {
  const check = 'Secret';
  if ('because' in found) return { check, outcome: 'differs', text: found.because };
  // A concurrent backup may have written the canary again before this snapshot began.
  const isLater = BigInt(found.revision) > BigInt(written.revision);
  if (isLater || (found.revision === written.revision && found.sha256 === written.sha256)) {
    const form = found.isEncrypted ? "decrypted with the recovery set's key" : 'stored unencrypted';
    return { check, outcome: 'same', text: `revision ${found.revision}, ${form}` };
  }
  const describe = ({ sha256, revision }: Canary): string => `SHA-256 ${sha256} at revision ${revision}`;
  return compared(check, describe(found), describe(written));
}

function stateChecks(
  record: SnapshotRecord,
  { revision, nonce, keys, hash, sample }: RestoredState,
): ProofCheck[] {
  return [
    revisionCheck(revision, record.revision, record.lastRevision),
    ...(record.caveats ?? []).map((caveat) => uncompared('source', caveat)),
    ...(record.readOnly ? corruptionChecks(record) : [nonceCheck(record, nonce)]),
    typeof keys === 'string'
      ? compared(`keys at revision ${record.revision}`, keys, record.keys)
      : uncompared('keys', keys.because),
    sample === undefined ? hashCheck(record, hash) : sampleCheck(record, sample),
  ];
}

const sampleCheck = (record: SnapshotRecord, sample: NonNullable<RestoredState['sample']>): ProofCheck =>
  typeof sample === 'string'
    ? compared(`sample at revision ${record.revision}`, sample, record.sample ?? '')
    : uncompared('sample', sample.because);

/**
 * A read-only backup needs no nonce: its revision comes from a linearizable read, and the hash at that revision ties the
 * snapshot to the source. That is not enough if the source's members disagree with each other.
 */
const corruptionChecks = ({ alarms }: SnapshotRecord): ProofCheck[] =>
  alarms
    .filter((alarm) => alarm.startsWith('CORRUPT'))
    .map((alarm) => uncompared('source', `etcd has the alarm ${alarm}`));

function nonceCheck({ nonce: written, alarms }: SnapshotRecord, found: RestoredState['nonce']): ProofCheck {
  if (written === undefined)
    return uncompared('nonce', `the source etcd rejected writes before the snapshot: ${alarms.join(', ')}`);
  if (found === undefined)
    return { check: 'nonce', outcome: 'differs', text: `"${written.key}" is not in the snapshot` };
  return compared(
    'nonce',
    `${found.value} at revision ${found.revision}`,
    `${written.value} at revision ${written.revision}`,
  );
}

function revisionCheck(revision: string, atLeast: string, atMost: string): ProofCheck {
  const inside = BigInt(revision) >= BigInt(atLeast) && BigInt(revision) <= BigInt(atMost);
  const range = atLeast === atMost ? atLeast : `${atLeast} to ${atMost}`;
  return {
    check: 'revision',
    outcome: inside ? 'same' : 'differs',
    text: inside ? `${revision}, expected ${range}` : `it is ${revision}, expected ${range}`,
  };
}

/** Compares the restored etcd's key hash with the source's. They are comparable only at the same compaction revision. */
function hashCheck({ hash: wanted, revision }: SnapshotRecord, hash: RestoredState['hash']): ProofCheck {
  if ('because' in hash) return uncompared('HashKV', hash.because);
  const compactedTo = (of: EtcdStateHash) => `at revision ${revision}, compacted to ${of.compactRevision}`;
  return hash.compactRevision === wanted.compactRevision
    ? compared(`HashKV ${compactedTo(hash)}`, hash.hash, wanted.hash)
    : uncompared('HashKV', `it is ${compactedTo(hash)}, the source's ${compactedTo(wanted)}`);
}

const compared = (check: string, actual: string | number, expected: string | number): ProofCheck =>
  actual === expected
    ? { check, outcome: 'same', text: String(actual) }
    : { check, outcome: 'differs', text: `it is ${actual}, expected ${expected}` };

const uncompared = (check: string, because: string): ProofCheck => ({
  check,
  outcome: 'not compared',
  text: because,
});

/**
 * A backup is proven if it was restored and every check matches. It is partly proven if no check differs, but some
 * could not be compared.
 */
export function proofVerdict(checks: readonly ProofCheck[]): ProofRecord['verdict'] {
  const wasRestored = checks.some(({ check }) => check === 'nonce' || check === 'revision');
  if (!wasRestored || checks.some(({ outcome }) => outcome === 'differs')) return 'not proven';
  return checks.every(({ outcome }) => outcome === 'same') ? 'proven' : 'partly proven';
}

/** Formats the checks that have the given outcome. */
const textOf = (outcome: ProofCheck['outcome']) => (checks: readonly ProofCheck[]) =>
  checks
    .filter((one) => one.outcome === outcome)
    .map(({ check, text }) => `${check}: ${text}`)
    .join('; ');
export const failedChecksText = textOf('differs');
export const skippedChecksText = textOf('not compared');
