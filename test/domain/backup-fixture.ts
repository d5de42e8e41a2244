import type { Backup } from '../../domain/etcd/catalogue.ts';

/** The creation time of the zone that the backup belongs to. */
export const CREATED = '2026-01-31T12:00:00.000Z';
export const SHA256 = 'a1'.repeat(32);

/** Stored as JSON, this has the size that the backup's record gives for its snapshot. */
export const SNAPSHOT_CONTENT = 'x'.repeat(4_094);

/** A proven backup of `activeZone({}, CREATED)`. */
export const backup = (change: Partial<Backup> = {}, claim: object = {}): Backup => ({
  backup: 'backup-zone03.1a2b3c4d',
  folder: 'zones/zone03/backups/backup-zone03.1a2b3c4d/',
  state: 'proven',
  startedAt: '2026-02-01T12:00:00.000Z',
  claim: {
    format: 1,
    backup: 'backup-zone03.1a2b3c4d',
    zone: 'zone03',
    domain: 'zone03.prod.example.com',
    zoneCreatedAt: CREATED,
    actor: 'alice',
    reason: '',
    startedAt: '2026-02-01T12:00:00.000Z',
    ...claim,
  },
  snapshot: {
    format: 1,
    backup: 'backup-zone03.1a2b3c4d',
    attempt: '1-1',
    key: 'zones/zone03/backups/backup-zone03.1a2b3c4d/1-1/snapshot.db',
    versionId: 'v1',
    bytes: 4096,
    sha256: SHA256,
    partsSha256: 'x-1',
    nonce: { key: '/zonewright/backup', value: 'n', revision: '40' },
    keys: '12',
    hash: { hash: '1', compactRevision: '-1' },
    revision: '40',
    alarms: [],
    lastRevision: '41',
    source: { member: 'director-0', memberId: '1', clusterId: '2', version: '3.7.3' },
    startedAt: '2026-02-01T12:00:00.000Z',
    endedAt: '2026-02-01T12:00:01.000Z',
  },
  proofs: [],
  ...change,
});
