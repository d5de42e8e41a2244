/**
 * The layout and documents of a zone's etcd backups in the zone store. Each backup has its own folder:
 *
 *     zones/<zone>/backups/<backup>/backup.json              the claim: source zone and actor; written first
 *     zones/<zone>/backups/<backup>/<attempt>/snapshot.db    the snapshot, with etcd's checksum trailer
 *     zones/<zone>/backups/<backup>/snapshot.json            the successful attempt, and the source's state at that time
 *     zones/<zone>/backups/<backup>/recovery.json            the recovery set: see `recovery-set.ts`
 *     zones/<zone>/backups/<backup>/proofs/<proof>.json      the result of a restore into a temporary etcd
 *     zones/<zone>/backups/<backup>/rolled-back              only if Object Lock kept a rollback from deleting the backup
 *     zones/<zone>/backups/retention.json                    retention rules and pins
 *
 * The zone's Temporal worker writes only the snapshots. Fields are added, never repurposed.
 */
import { z } from 'zod';
import { withPartialVerdict, withSingleHash } from '../store/migrations/backup.ts';
import { declareStoredFormat } from '../store/formats.ts';

export const backupsPrefix = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/backups/`;

/**
 * Returns the key prefix of one backup in the zone store.
 *
 * @param backup the backup's name, which is the id of the operation that created it
 */
export const backupFolder = (zone: string, backup: string, storePrefix = ''): string =>
  `${backupsPrefix(zone, storePrefix)}${backup}/`;

/** The folder of the backup that an object belongs to. */
export const backupFolderOfKey = (key: string): string => key.replace(/(\/backups\/[^/]+\/).*$/, '$1');

/** The object keys of a backup. `folder` ends with a slash. */
export const backupKeys = (folder: string) =>
  ({
    claim: `${folder}backup.json`,
    snapshot: (attempt: string) => `${folder}${attempt}/snapshot.db`,
    record: `${folder}snapshot.json`,
    recoverySet: `${folder}recovery.json`,
    rolledBack: `${folder}rolled-back`,
    proofs: `${folder}proofs/`,
    proof: (proof: string) => `${folder}proofs/${proof}.json`,
  }) as const;

/** True for any key in the backups folder of any zone. */
export const isBackupKey = (key: string): boolean => /(^|\/)zones\/[^/]+\/backups\//.test(key);

/** Identifies the source zone of a backup. A later zone with the same name is a different zone. */
export const backupOriginSchema = z.object({
  zone: z.string().min(1),
  domain: z.string().min(1),
  /** The creation time in the zone manifest. */
  zoneCreatedAt: z.iso.datetime(),
});
export type BackupOrigin = z.output<typeof backupOriginSchema>;

export const backupStartRecordSchema = backupOriginSchema.extend({
  format: z.literal(1),
  /** The backup's name, which is the id of the operation that creates it. */
  backup: z.string().min(1),
  actor: z.string(),
  reason: z.string().default(''),
  startedAt: z.iso.datetime(),
  /** The backup holds the state that a restore was about to replace. */
  safety: z.literal(true).optional(),
  /** The backup was taken without `serve`, so nothing resumes it if its command is killed. */
  oneShot: z.literal(true).optional(),
});
export type BackupStartRecord = z.output<typeof backupStartRecordSchema>;

/** etcd's hash of all keys up to a revision. It changes with the compaction revision. */
const stateHash = z.object({ hash: z.string(), compactRevision: z.string() });
export type EtcdStateHash = z.output<typeof stateHash>;

/** The placeholder hash in a record that has a `sample` instead. Older releases report it as "not compared". */
export const HASH_NOT_TAKEN: EtcdStateHash = { hash: '', compactRevision: '-2' };

/** The Secret that each backup writes through the zone's API server, and that its proof reads back. */
export const CANARY_SECRET = { namespace: 'kube-system', name: 'zonewright-backup-canary' } as const;

/** One version of the canary Secret: the etcd revision of its write, and the SHA-256 of its random value. */
const canarySchema = z.object({ revision: z.string(), sha256: z.string() });
export type Canary = z.output<typeof canarySchema>;

/** The state of the source etcd at the time of the snapshot, and the S3 object's metadata. */
export const snapshotRecordSchema = z.object({
  /** 2 if the object is compressed. An older release would take such a snapshot for damaged, and delete it. */
  format: z.literal([1, 2]),
  backup: z.string().min(1),
  attempt: z.string().min(1),
  key: z.string().min(1),
  versionId: z.string(),
  bytes: z.number().int().positive(),
  /** The SHA-256 of the whole object, in hexadecimal. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  /** S3's composite checksum of the multipart upload: `<base64>-<parts>`. */
  partsSha256: z.string(),
  /** Present if the object is encrypted. The size and checksums describe the encrypted object. */
  encryption: z
    .object({
      format: z.literal('age'),
      keyId: z.string(),
      /** The key file's other keys. Absent before 0.6.0. */
      otherKeyIds: z.array(z.string()).optional(),
    })
    .optional(),
  /** Present if the snapshot was compressed before it was encrypted. `bytes` is the size of the plain snapshot. */
  compression: z.object({ format: z.literal('zstd'), bytes: z.number().int().positive() }).optional(),
  /** The UID of the `kube-system` namespace, if etcd holds it unencrypted. */
  clusterUid: z.string().optional(),
  /** Why the backup is at best partly proven, such as a lost quorum. */
  caveats: z.array(z.string()).optional(),
  /** The backup wrote nothing to its source, so it has neither a nonce nor a canary. */
  readOnly: z.literal(true).optional(),
  /** A marker key written just before the snapshot; absent if an etcd alarm blocked the write. */
  nonce: z.object({ key: z.string(), value: z.string(), revision: z.string() }).optional(),
  /** The canary Secret, written just before the nonce. Absent if the backup has none. */
  canary: canarySchema.optional(),
  /** Why the API server did not accept the canary Secret. */
  noCanary: z.string().optional(),
  /** The source's active etcd alarms. */
  alarms: z.array(z.string()),
  /** A revision that the snapshot must contain: the nonce's, or else the source's last one before the snapshot. */
  revision: z.string(),
  /** The number of keys at `revision`. */
  keys: z.string(),
  /** The hash at `revision`. It is taken after the snapshot began, so it is at least as compacted as the snapshot. */
  hash: stateHash,
  /** The SHA-256 of some keys and values at `revision`. It replaces `hash` if the database is large. */
  sample: z.string().optional(),
  /** The source's revision after the snapshot began. The snapshot cannot contain a later one. */
  lastRevision: z.string(),
  /** The index of the source's Raft log at `lastRevision`. Absent before 0.6.0. */
  raftIndex: z.string().optional(),
  source: z.object({ member: z.string(), memberId: z.string(), clusterId: z.string(), version: z.string() }),
  startedAt: z.iso.datetime(),
  endedAt: z.iso.datetime(),
});
declareStoredFormat(snapshotRecordSchema, { newest: 2, migrations: [{ from: 1, migrate: withSingleHash }] });
export type SnapshotRecord = z.output<typeof snapshotRecordSchema>;

/** The size of the file that etcdutl restores. */
export const plainSnapshotBytes = ({
  bytes,
  compression,
}: Pick<SnapshotRecord, 'bytes' | 'compression'>): number => compression?.bytes ?? bytes;

/** What a backup holds. The counts leave out the kinds that come and go by themselves, such as Pods and Events. */
const contentsSchema = z.object({
  objects: z.number(),
  /** The objects in namespaces whose names do not begin with `kube-`. */
  applicationObjects: z.number(),
  /** The names of the namespaces. If they do not all fit into a Temporal payload, those with the most objects. */
  namespaces: z.array(z.string()),
  /** The number of namespaces that did not fit. */
  unlisted: z.number().optional(),
  /** The objects outside the `kube-` namespaces by kind, in all namespaces and in the lasting ones. Absent before 0.6.0. */
  kinds: z.record(z.string(), z.object({ all: z.number(), lasting: z.number() })).optional(),
  /** The number of kinds that did not fit. */
  unlistedKinds: z.number().optional(),
  /**
   * The same counts for each namespace that was created after the cluster's first day. `lasting` leaves out the recent namespaces.
   * Older namespaces are listed if they fit. Absent if the recent namespaces do not fit, and before 0.7.0.
   */
  byNamespace: z
    .record(z.string(), z.object({ isRecent: z.boolean(), kinds: z.record(z.string(), z.number()) }))
    .optional(),
  /** True if `byNamespace` is absent because the recent namespaces do not fit. */
  hasTooManyRecent: z.boolean().optional(),
});
export type BackupContents = z.output<typeof contentsSchema>;

const proofCheck = z.object({
  check: z.string(),
  outcome: z.enum(['same', 'differs', 'not compared']),
  /** The expected and actual values, or why they were not compared. */
  text: z.string(),
});
export type ProofCheck = z.output<typeof proofCheck>;

export const proofRecordSchema = z.object({
  format: z.literal(1),
  backup: z.string().min(1),
  /** The id of the operation that verified the backup by restoring it. */
  operation: z.string().min(1),
  verdict: z.enum(['proven', 'partly proven', 'not proven']),
  checks: z.array(proofCheck),
  /**
   * Why the proof read no canary Secret. It is not a check that was "not compared", because `latest` would then skip the
   * backups of a zone whose API server is down.
   */
  secretNotRead: z.string().optional(),
  /** The S3 object that was downloaded for the restore. */
  object: z.object({ key: z.string(), versionId: z.string(), sha256: z.string(), bytes: z.number() }),
  /** Absent if the snapshot could not be restored, and in the proofs of releases before 0.5.0. */
  contents: contentsSchema.optional(),
  /** The etcd version used for the restore. Releases before 0.5.0 wrote the version of the source. */
  etcd: z.string(),
  startedAt: z.iso.datetime(),
  endedAt: z.iso.datetime(),
});
declareStoredFormat(proofRecordSchema, { migrations: [{ from: 1, migrate: withPartialVerdict }] });
export type ProofRecord = z.output<typeof proofRecordSchema>;
