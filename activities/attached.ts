/**
 * The activities of an attached cluster's Temporal worker: a subset of a border's activities. Only the restore writes to the
 * cluster.
 */
import type { S3Client } from '@aws-sdk/client-s3';
import { etcdOfAllMembers, type Attachment } from '../domain/attached-cluster.ts';
import { ZonewrightError } from '../domain/errors.ts';
import { backupsPrefix } from '../domain/etcd/backup.ts';
import type { ClusterWithApiServer } from './attached-objects.ts';
import {
  createEndedOperationCheck,
  createFencingTokenReader,
  createZoneLockCheckCache,
} from './cloud/fences.ts';
import { backupMutations, type ProveBackupInput } from './etcd/backup-mutations.ts';
import { findMemberEndpoints } from './etcd/source-member.ts';
import type { SnapshotInput } from './etcd/take-snapshot.ts';
import { type ScratchEtcdSettings } from './etcd/scratch.ts';
import type { BackupObjectsInput } from './objects/backup-objects.ts';
import { asActivity } from './runtime/failures.ts';
import { asReadOnlyActivities, guardMutationsWithZoneLock } from './runtime/wrappers.ts';
import type { BackupAccess } from './zone-access.ts';

export interface AttachedClusterSettings extends ClusterWithApiServer {
  readonly s3: S3Client;
  readonly bucket: string;
  readonly obtainTools: () => Promise<Pick<ScratchEtcdSettings, 'etcd' | 'etcdutl'>>;
  /** Called for each task, so that new settings and certificates need no restart. */
  readonly readAttachment: () => Attachment | undefined;
  /** Saves the endpoints of etcd's members, as a fallback for when the configured endpoints are down. */
  readonly rememberMembers: (members: readonly string[]) => void;
}

export function createAttachedClusterActivities(cluster: AttachedClusterSettings) {
  const onObjects = (name: 'objects.plan' | 'objects.restore') => async (input: BackupObjectsInput) => {
    const loaded = await loadAccess({ cluster, bucket: input.bucket, key: input.snapshot.key });
    // Loaded only for a restore, because the Kubernetes client takes 30 MiB.
    const { runObjectActivity } = await import('./attached-objects.ts');
    return runObjectActivity(name, input, { cluster, ...loaded });
  };
  const mutations = {
    'etcd.snapshot': async (input: SnapshotInput) => {
      const { attachment, access } = await loadAccess({ cluster, bucket: input.bucket, key: input.folder });
      // Try the configured endpoints first. After a restore, former members may still run the old cluster.
      const members =
        (await findMemberEndpoints(attachment.etcd)) ??
        (await findMemberEndpoints(etcdOfAllMembers(attachment)));
      if (members !== undefined && members.join() !== attachment.members?.join())
        cluster.rememberMembers(members);
      const etcd = etcdOfAllMembers({ ...attachment, ...(members && { members }) });
      return backupMutations(etcd, access)['etcd.snapshot'](input);
    },
    'etcd.prove': async (input: ProveBackupInput) => {
      const { attachment, access } = await loadAccess({ cluster, bucket: input.bucket, key: input.folder });
      return backupMutations(attachment.etcd, access)['etcd.prove'](input);
    },
    'objects.restore': onObjects('objects.restore'),
  };
  return {
    ...guardMutationsWithZoneLock(
      mutations,
      createZoneLockCheckCache(
        createFencingTokenReader(cluster.s3, cluster.bucket),
        createEndedOperationCheck(cluster.s3, cluster.bucket),
      ),
    ),
    ...asReadOnlyActivities({ 'objects.plan': onObjects('objects.plan') }),
  };
}

/** Any client of Temporal can send a task, and no IAM role confines this worker, so it checks the task's location itself. */
const loadAccess = asActivity(
  "read the cluster's settings",
  async ({ cluster, bucket, key }: { cluster: AttachedClusterSettings; bucket: string; key: string }) => {
    const { name, s3 } = cluster;
    if (bucket !== cluster.bucket || !key.startsWith(backupsPrefix(name)) || key.includes('/../'))
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot use "${bucket}/${key}": expected a backup in "${cluster.bucket}/${backupsPrefix(name)}"`,
      );
    const attachment = cluster.readAttachment();
    if (attachment === undefined)
      throw new ZonewrightError('Conflict', `Cannot reach cluster "${name}": it is detached`);
    const { scratchFolder: folder, snapshotKeyFile } = attachment;
    const access: BackupAccess = {
      s3,
      scratch: { ...(await cluster.obtainTools()), folder, yieldsDisk: true },
      readOnly: true,
      compresses: true,
      ...(snapshotKeyFile && { snapshotKeyFile }),
    };
    return { attachment, access };
  },
);
