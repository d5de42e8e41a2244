/** The activities of an attached cluster's Temporal worker: four of a border's, of which only the restore writes to the cluster. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import type { Attachment } from '../domain/attached-cluster.ts';
import { ZonewrightError } from '../domain/errors.ts';
import { backupsPrefix } from '../domain/etcd/backup.ts';
import { connectWithKubeconfig } from './attached/kubeconfig.ts';
import { createFencingTokenReader, createZoneLockCheckCache } from './cloud/fences.ts';
import { closeApiServerConnectionPool, type KubernetesAccess } from './cloud/kubernetes/client.ts';
import { backupMutations, type ProveBackupInput, type SnapshotInput } from './etcd/backup-mutations.ts';
import { withScratchFolder, type ScratchEtcdSettings } from './etcd/scratch.ts';
import type { BackupObjectsInput } from './objects/backup-objects.ts';
import { objectRestoreMutations } from './objects/restore-mutations.ts';
import { objectRestoreQueries } from './objects/restore-queries.ts';
import { asActivity } from './runtime/failures.ts';
import { asReadOnlyActivities, guardMutationsWithZoneLock } from './runtime/wrappers.ts';
import { readEncryptionConfiguration } from './snapshot/encryption-configuration.ts';
import type { BackupAccess } from './zone-access.ts';

export interface AttachedClusterSettings {
  readonly name: string;
  readonly s3: S3Client;
  readonly bucket: string;
  readonly tools: Pick<ScratchEtcdSettings, 'etcd' | 'etcdutl'>;
  /** Called for each task, so that new settings and certificates need no restart. */
  readonly readAttachment: () => Attachment | undefined;
  /** Returns a kube-apiserver that can read the objects of this Kubernetes version. */
  readonly obtainApiServer: (version: string) => Promise<string>;
}

export function createAttachedClusterActivities(cluster: AttachedClusterSettings) {
  const backups = async ({ bucket, folder }: SnapshotInput) => {
    const { attachment, access } = await loadAccess({ cluster, bucket, key: folder });
    return backupMutations(attachment.etcd, access);
  };
  const mutations = {
    'etcd.snapshot': async (input: SnapshotInput) => (await backups(input))['etcd.snapshot'](input),
    'etcd.prove': async (input: ProveBackupInput) => (await backups(input))['etcd.prove'](input),
    'objects.restore': withApiServers(
      cluster,
      (...access) => objectRestoreMutations(...access)['objects.restore'],
    ),
  };
  return {
    ...guardMutationsWithZoneLock(
      mutations,
      createZoneLockCheckCache(createFencingTokenReader(cluster.s3, cluster.bucket)),
    ),
    ...asReadOnlyActivities({
      'objects.plan': withApiServers(cluster, (...access) => objectRestoreQueries(...access)['objects.plan']),
    }),
  };
}

/** Any client of Temporal can send a task, and no IAM role confines this worker, so it checks the task's location itself. */
const loadAccess = asActivity(
  "read the cluster's settings",
  async ({ cluster, bucket, key }: { cluster: AttachedClusterSettings; bucket: string; key: string }) => {
    const { name, s3, tools } = cluster;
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
      scratch: { ...tools, folder },
      readOnly: true,
      ...(snapshotKeyFile && { snapshotKeyFile }),
    };
    return { attachment, access };
  },
);

const prepareApiServers = asActivity(
  'connect to the API server',
  async ({
    cluster,
    kubeconfig,
    encryptionConfig,
    workDir,
  }: Attachment & { cluster: AttachedClusterSettings; workDir: string }) => {
    if (kubeconfig === undefined)
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot restore objects: cluster "${cluster.name}" was attached without --kubeconfig`,
      );
    const { access: kubernetes, version } = await connectWithKubeconfig(kubeconfig, workDir);
    const key =
      encryptionConfig &&
      (await readEncryptionConfiguration(encryptionConfig, (line) => Context.current().log.warn(line)));
    const apiServer = { path: await cluster.obtainApiServer(version), readKey: async () => key };
    return { kubernetes, apiServer, settings: key === undefined ? {} : { keyId: 'local' } };
  },
);

/** Gives an activity the cluster's API server, and the program and key for one on the backup. */
const withApiServers =
  <I extends BackupObjectsInput, R>(
    cluster: AttachedClusterSettings,
    create: (kubernetes: KubernetesAccess, backups: BackupAccess) => (input: I) => Promise<R>,
  ) =>
  async (input: I): Promise<R> => {
    const { attachment, access } = await loadAccess({
      cluster,
      bucket: input.bucket,
      key: input.snapshot.key,
    });
    return withScratchFolder(access.scratch, async (workDir) => {
      const { kubernetes, apiServer, settings } = await prepareApiServers({
        ...attachment,
        cluster,
        workDir,
      });
      const activity = create(kubernetes, { ...access, apiServer });
      return activity({ ...input, settings }).finally(() => closeApiServerConnectionPool(kubernetes));
    });
  };
