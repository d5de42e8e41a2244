/** The zone store documents of a proven backup with a recovery set. */
import { backupKeys, type ProofRecord } from '../../domain/etcd/backup.ts';
import { recoverySetSchema, type RecoverySet } from '../../domain/backups/recovery-set.ts';
import type { RecoveryStore } from '../../connections/backups/recovery-source.ts';
import { servicesRecordKey, type ServicesRecord } from '../../domain/services/state/record.ts';
import { secretKey, type StoredSecret } from '../../domain/services/state/secret-versions.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { backup as provenBackup, SNAPSHOT_CONTENT } from './backup-fixture.ts';

export type Documents = Readonly<Record<string, object | string>>;

export const BACKUP = provenBackup().backup;
export const BACKUP_KEYS = backupKeys(provenBackup().folder);
export const PROOF_KEY = BACKUP_KEYS.proof('first');

/**
 * @param manifest of zone03
 * @param versionId of the snapshot. `null` matches the version that a real bucket gives it.
 */
export function backupDocuments(
  manifest: ZoneManifest,
  services: ServicesRecord['services'],
  versionId = 'v1',
): Documents {
  const { zone, domain, createdAt: zoneCreatedAt } = manifest;
  const { claim = {}, snapshot, startedAt: at } = provenBackup({}, { zoneCreatedAt });
  const { key, sha256, bytes } = snapshot!;
  const proof: ProofRecord = {
    format: 1,
    backup: BACKUP,
    operation: BACKUP,
    verdict: 'proven',
    checks: [],
    object: { key, versionId, sha256, bytes },
    etcd: '3.7.3',
    startedAt: at,
    endedAt: at,
  };
  const record: ServicesRecord = { format: 1, zone, zoneCreatedAt, updatedAt: at, services };
  const set: RecoverySet = {
    format: 1,
    zone,
    domain,
    zoneCreatedAt,
    backup: BACKUP,
    collectedAt: at,
    kubernetesVersion: manifest.spec.kubernetes.version,
    documents: [
      { key: manifestKey(zone), text: JSON.stringify(manifest) },
      { key: servicesRecordKey(zone), text: JSON.stringify(record) },
    ],
    missing: [],
  };
  return {
    [BACKUP_KEYS.claim]: claim,
    [BACKUP_KEYS.record]: { ...snapshot, versionId },
    [key]: SNAPSHOT_CONTENT,
    [PROOF_KEY]: proof,
    [BACKUP_KEYS.recoverySet]: set,
  };
}

export function secretDocument(name: string, ...versions: string[]): Documents {
  const values = versions.map((version) => ({
    version,
    setAt: '2026-01-01T00:00:00.000Z',
    setBy: 'alice',
    sealed: 'AAAA',
  }));
  return { [secretKey(name)]: { format: 1, values } satisfies StoredSecret };
}

/** A read-only zone store that holds the documents. */
export const storeWith = (documents: Documents): RecoveryStore => ({
  listVersions: async (prefix) =>
    Object.keys(documents)
      .filter((key) => key.startsWith(prefix))
      .map((key) => ({
        key,
        versionId: 'v1',
        isCurrent: true,
        modifiedAt: new Date(provenBackup().startedAt),
      })),
  read: async (key) => documents[key] && { text: JSON.stringify(documents[key]), etag: '1' },
  write: () => Promise.reject(new Error('read-only')),
  recoverySet: async (folder) =>
    recoverySetSchema.optional().parse(documents[backupKeys(folder).recoverySet]),
});
