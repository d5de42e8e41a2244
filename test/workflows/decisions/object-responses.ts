import { backupFolder } from '../../../domain/etcd/backup.ts';
import type { ObjectRestorePlan } from '../../../domain/plans/etcd/restore-objects.ts';
import { borrowedBackupsPrefix } from '../../../domain/objects/source.ts';
import type { Responses } from './response-types.ts';

const NONE = { count: 0, first: [] };

/** A plan that only creates objects. */
export const CREATING_PLAN: ObjectRestorePlan = {
  hash: 'cd'.repeat(32),
  writes: { listing: 'ef'.repeat(32), actions: 'S04GAA==' },
  created: { count: 2, first: ['Namespace shop', 'ConfigMap shop/prices'] },
  overwritten: NONE,
  replaced: NONE,
  emptyClaims: NONE,
  unchanged: NONE,
  skipped: [],
  unreadable: NONE,
};

type ObjectActivity = `objects.${'ofUsers' | 'source' | 'copyBackup' | 'deleteCopy' | 'plan' | 'restore'}`;

export const objectResponses: Pick<Responses, ObjectActivity | 'border.grantAdmin' | 'apis.removed'> = {
  'apis.removed': () => ({ requested: [], objects: NONE, unchecked: [] }),
  'border.grantAdmin': () => ['certificate'],
  'objects.ofUsers': () => ({ ...NONE, kinds: {} }),
  'objects.source': ({ zone, sourceZone, backup }) => {
    const folder = backupFolder(sourceZone, backup);
    const snapshot = {
      key: `${folder}1-1/snapshot.db`,
      versionId: 'v1',
      bytes: 4096,
      sha256: 'ab'.repeat(32),
    };
    return { folder, snapshot, isOtherZone: sourceZone !== zone };
  },
  'objects.copyBackup': ({ zone, id, source }) => {
    const folder = `${borrowedBackupsPrefix(zone)}${id}/`;
    return { ...source, folder, snapshot: { ...source.snapshot, key: `${folder}copy.db` } };
  },
  'objects.deleteCopy': () => undefined,
  'objects.plan': () => CREATING_PLAN,
  'objects.restore': () => ({ created: 2, overwritten: 0, failed: NONE }),
};
