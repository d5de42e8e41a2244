import { backupFolder, type SnapshotRecord } from '../../../domain/etcd/backup.ts';
import type { Responses } from './response-types.ts';

const AT = '2026-01-02T00:00:00.000Z';

const snapshotOf = (backup: string, folder: string): SnapshotRecord => ({
  format: 1,
  backup,
  attempt: '1-1',
  key: `${folder}1-1/snapshot.db`,
  versionId: 'v1',
  bytes: 4096,
  sha256: 'ab'.repeat(32),
  partsSha256: 'abc-1',
  keys: '300',
  lastRevision: '900',
  revision: '899',
  alarms: [],
  hash: { hash: '1', compactRevision: '-1' },
  nonce: { key: '/zonewright/nonce', value: 'n', revision: '899' },
  canary: { revision: '898', sha256: 'cd'.repeat(32) },
  source: { member: 'director-0', memberId: '1', clusterId: '1', version: '3.6.0' },
  startedAt: AT,
  endedAt: AT,
});

type BackupActivity = Extract<
  keyof Responses,
  `backup.${string}` | 'etcd.snapshot' | 'etcd.prove' | 'etcd.mark' | 'etcd.restored'
>;

/** Responses for a zone in which every requested backup exists and is proven. */
export const backupResponses: Pick<Responses, BackupActivity> = {
  'backup.describe': ({ zone, backup }, { manifest, backups: state }) => {
    const folder = backupFolder(zone, backup);
    const origin = { zone, domain: manifest?.domain ?? '', zoneCreatedAt: manifest?.createdAt ?? AT };
    return {
      backup,
      folder,
      state,
      startedAt: AT,
      proofs: [],
      seen: ['900'],
      claim: { format: 1, ...origin, backup, actor: 'alice', reason: '', startedAt: AT },
      ...(state === 'abandoned' ? {} : { snapshot: snapshotOf(backup, folder) }),
    };
  },
  'backup.attachedOrigin': ({ zone }) => ({ zone, domain: zone, zoneCreatedAt: AT }),
  'backup.cluster': ({ zone }) => ({ name: zone, uid: 'the-uid' }),
  'backup.ping': () => undefined,
  'backup.collect': () => ({ missing: [] }),
  'backup.deliverKey': () => ({ keyId: '0123456789abcdef', serviceCidr: '10.96.0.0/16' }),
  'backup.settle': () => ({ ended: 0, deleted: 0 }),
  'backup.proven': ({ folder }) => ({ key: `${folder}proofs/one.json` }),
  'backup.replica': () => ({ bucket: null }),
  'backup.replicate': () => undefined,
  'backup.assess': () => ({}),
  'backup.retain': () => ({ removed: [] }),
  'backup.retainAtLeast': () => ({ removed: [] }),
  'etcd.snapshot': ({ backup, folder }) => snapshotOf(backup, folder),
  'etcd.prove': ({ backup, operation, folder }) => ({
    format: 1,
    backup,
    operation,
    verdict: 'proven',
    etcd: '3.6.0',
    startedAt: AT,
    endedAt: AT,
    checks: [{ check: 'keys', outcome: 'same', text: '300 keys' }],
    object: { key: `${folder}1-1/snapshot.db`, versionId: 'v1', sha256: 'ab'.repeat(32), bytes: 4096 },
  }),
  'etcd.mark': ({ mark }) => ({ mark, revision: '1000' }),
  'etcd.restored': () => ({ revision: '1000000900', stale: [] }),
};
