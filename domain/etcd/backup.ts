/**
 * Where backups of a zone's etcd lie and what is written beside them. Each has a folder of its own:
 *
 *     zones/<zone>/backups/<backup>/backup.json              what it is of, and who asked; written first
 *     zones/<zone>/backups/<backup>/<attempt>/snapshot.db    the snapshot, with etcd's own trailer
 *     zones/<zone>/backups/<backup>/snapshot.json            which of the attempts counts, and what was true of it
 *     zones/<zone>/backups/<backup>/proofs/<proof>.json      what a restore into a scratch etcd gave
 *     zones/<zone>/backups/retention.json                    which of them are kept
 *
 * The worker of a zone puts snapshots there and nothing else. Fields are added, never repurposed.
 */
import { z } from 'zod';
import { isDocument, storedFormat, type RawDocument } from '../store/formats.ts';

export const backupsPrefix = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/backups/`;

/** @param backup the operation that made it */
export const backupFolder = (zone: string, backup: string, storePrefix = ''): string =>
  `${backupsPrefix(zone, storePrefix)}${backup}/`;

/** The folder of the backup that an object belongs to. */
export const folderOf = (key: string): string => key.replace(/(\/backups\/[^/]+\/).*$/, '$1');

/** Keys of a backup, from its folder, which ends with a slash. */
export const backupKeys = (folder: string) =>
  ({
    claim: `${folder}backup.json`,
    snapshot: (attempt: string) => `${folder}${attempt}/snapshot.db`,
    record: `${folder}snapshot.json`,
    proofs: `${folder}proofs/`,
    proof: (proof: string) => `${folder}proofs/${proof}.json`,
  }) as const;

/** True of everything that backups of any zone are made of. */
export const isOfBackup = (key: string): boolean => /(^|\/)zones\/[^/]+\/backups\//.test(key);

/** Which zone a backup is of: one of the same name that was made later is another. */
export const backupOriginSchema = z.object({
  zone: z.string().min(1),
  domain: z.string().min(1),
  /** When the zone was created, as its manifest says. */
  zoneCreatedAt: z.iso.datetime(),
});
export type BackupOrigin = z.output<typeof backupOriginSchema>;

export const backupClaimSchema = backupOriginSchema.extend({
  format: z.literal(1),
  /** The operation that makes it, which is also its name. */
  backup: z.string().min(1),
  actor: z.string(),
  reason: z.string().default(''),
  startedAt: z.iso.datetime(),
});
export type BackupClaim = z.output<typeof backupClaimSchema>;

/** etcd's hash over all keys up to a revision; another one once more has been compacted. */
const stateHash = z.object({ hash: z.string(), compactRevision: z.string() });
export type StateHash = z.output<typeof stateHash>;

/** What was true of the source when the snapshot was taken, and what S3 said about the object. */
export const snapshotRecordSchema = z.object({
  format: z.literal(1),
  backup: z.string().min(1),
  attempt: z.string().min(1),
  key: z.string().min(1),
  versionId: z.string(),
  bytes: z.number().int().positive(),
  /** Of the whole object, hexadecimal. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  /** What S3 says: the SHA-256 of its parts' SHA-256, `<base64>-<parts>`. */
  partsSha256: z.string(),
  /** Written just before the snapshot, as the last thing before it; none where an alarm kept etcd from taking it. */
  nonce: z.object({ key: z.string(), value: z.string(), revision: z.string() }).optional(),
  /** Alarms that the source had, as etcd says them. */
  alarms: z.array(z.string()),
  /** The nonce's, or where there is none the latest that the source had before the snapshot: it must be in it. */
  revision: z.string(),
  /** Keys at this revision. */
  keys: z.string(),
  /** At this revision, taken once the snapshot had begun: no less was compacted then than in the snapshot. */
  hash: stateHash,
  /** Last revision that the source had once the snapshot had begun; it can hold none above it. */
  lastRevision: z.string(),
  source: z.object({ member: z.string(), memberId: z.string(), clusterId: z.string(), version: z.string() }),
  startedAt: z.iso.datetime(),
  endedAt: z.iso.datetime(),
});
storedFormat(snapshotRecordSchema, { migrations: [{ from: 1, migrate: withSingleHash }] });
export type SnapshotRecord = z.output<typeof snapshotRecordSchema>;

/**
 * Release 0.1.0 measured keys and `hashes` at the nonce's revision, before and after the snapshot, and recorded no alarms.
 * The last hash is the most compacted one. A proof compares it only with a hash at the same compaction revision.
 */
function withSingleHash(record: RawDocument): RawDocument {
  const { hashes, nonce } = record;
  if ('hash' in record || !Array.isArray(hashes) || !isDocument(nonce)) return record;
  return { ...record, alarms: [], revision: nonce['revision'], hash: hashes.at(-1) };
}

const proofCheck = z.object({
  check: z.string(),
  outcome: z.enum(['same', 'differs', 'not compared']),
  /** In words: what was expected and what was found, or why it was not compared. */
  text: z.string(),
});
export type ProofCheck = z.output<typeof proofCheck>;

export const proofRecordSchema = z.object({
  format: z.literal(1),
  backup: z.string().min(1),
  /** The operation that proved it. */
  operation: z.string().min(1),
  verdict: z.enum(['proven', 'partly proven', 'not proven']),
  checks: z.array(proofCheck),
  /** The object that was fetched. */
  object: z.object({ key: z.string(), versionId: z.string(), sha256: z.string(), bytes: z.number() }),
  /** Version of the etcd that it was restored with. */
  etcd: z.string(),
  startedAt: z.iso.datetime(),
  endedAt: z.iso.datetime(),
});
storedFormat(proofRecordSchema, { migrations: [{ from: 1, migrate: withPartialVerdict }] });
export type ProofRecord = z.output<typeof proofRecordSchema>;

/** Release 0.1.0 had no verdict "partly proven": it said "proven" even if it could not compare everything. */
function withPartialVerdict(proof: RawDocument): RawDocument {
  const { verdict, checks } = proof;
  const isPartial =
    Array.isArray(checks) && checks.some((check) => isDocument(check) && check['outcome'] === 'not compared');
  return verdict === 'proven' && isPartial ? { ...proof, verdict: 'partly proven' } : proof;
}
