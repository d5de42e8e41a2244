/** A cluster that zonewright did not create, and only backs up. Operations accept its name in place of a zone name. */
import { z } from 'zod';
import type { BackupOrigin } from './etcd/backup.ts';
import { ZonewrightError } from './errors.ts';

/** The operations that serve an attached cluster. All others need a zone's machines or zone manifest. */
export const ATTACHED_CLUSTER_OPERATIONS = ['EtcdBackupRestore', 'ProveBackup', 'RestoreObjects'] as const;

/** Clusters and zones share folders and task queues, so a cluster's name must not look like a zone name. */
export const attachedClusterNameSchema = z
  .string()
  .regex(
    /^(?!zone-*\d*$)[a-z]([a-z0-9-]{0,30}[a-z0-9])?$/,
    'up to 32 lower-case letters, digits and dashes that begin with a letter, e.g. "prod"; names like "zone03" are reserved for zones',
  );

export const isAttachedClusterName = (name: string): boolean =>
  attachedClusterNameSchema.safeParse(name).success;

export const ATTACHED_CLUSTERS_PREFIX = 'attached/';
export const attachedClusterKey = (name: string): string => `${ATTACHED_CLUSTERS_PREFIX}${name}.json`;

/** The record in the zone store. Credentials and their paths stay on the machine of the cluster's Temporal worker. */
export const attachedClusterSchema = z.object({
  format: z.literal(1),
  name: attachedClusterNameSchema,
  environment: z.string().min(1),
  /** The record of a detached cluster stays, so that the cluster keeps its backups if it is attached again. */
  state: z.enum(['attached', 'detached']),
  /** When this cluster was first attached under this name. */
  attachedAt: z.iso.datetime(),
  actor: z.string(),
  /** The host name of the machine that has the credentials. */
  host: z.string(),
  /** The UID of the `kube-system` namespace. Unlike etcd's cluster id, it survives a restore. */
  uid: z.string().optional(),
  etcd: z.object({ clusterId: z.string(), version: z.string() }),
  /** Absent without a kubeconfig, in which case no objects can be restored. */
  kubernetesVersion: z.string().optional(),
  /** Whether zonewright encrypts the snapshots with a key file. */
  snapshotsEncrypted: z.boolean(),
  /** When `etcd attach` turned the encryption on. Absent if a release before 0.7.0 did. */
  encryptedSince: z.iso.datetime().optional(),
  /** The id of the key that encrypted the snapshots when the cluster was last attached. Absent before 0.6.0. */
  keyId: z.string().optional(),
  /** Whether etcd had Secrets when the cluster was attached, and the API server had encrypted all of them. */
  secretsEncrypted: z.boolean(),
});
export type AttachedCluster = z.output<typeof attachedClusterSchema>;

/** An attached cluster has no DNS domain, so its backups carry its name in that field. */
export const backupOriginOf = ({ name, attachedAt }: AttachedCluster): BackupOrigin => ({
  zone: name,
  domain: name,
  zoneCreatedAt: attachedAt,
});

export const readableSecretsWarnings = (cluster: AttachedCluster, bucket: string): string[] =>
  cluster.snapshotsEncrypted || cluster.secretsEncrypted
    ? []
    : [
        `Secrets are stored readable: every reader of the bucket "${bucket}" can read those of ${cluster.name}. To encrypt the snapshots, run "zonewright etcd attach ${cluster.name} --key-file <file>"`,
      ];

/** The options with which a command names a bucket. */
export interface StoreOptions {
  readonly store?: string;
  readonly storeEndpoint?: string;
  readonly storeRegion?: string;
  readonly storeCacert?: string;
}

/** How to reach a cluster. It is a file on the machine of the cluster's Temporal worker, and all paths are absolute. */
export const attachmentSchema = z.object({
  format: z.literal(1),
  etcd: z.object({
    endpoints: z.array(z.string()).min(1),
    caFile: z.string(),
    certFile: z.string(),
    keyFile: z.string(),
  }),
  /** The client URLs of all members, as etcd last reported them. Backups use them besides `etcd.endpoints`. */
  members: z.array(z.string()).optional(),
  /** The context is fixed when attaching, so that `kubectl config use-context` cannot redirect a restore. */
  kubeconfig: z.object({ file: z.string(), context: z.string().optional() }).optional(),
  encryptionConfig: z.string().optional(),
  snapshotKeyFile: z.string().optional(),
  scratchFolder: z.string(),
});
export type Attachment = z.output<typeof attachmentSchema>;

/** The connection settings with the endpoints of all known members. */
export const etcdOfAllMembers = ({ etcd, members = [] }: Attachment): Attachment['etcd'] => ({
  ...etcd,
  endpoints: [...new Set([...etcd.endpoints, ...members])],
});

export interface ClusterInspection {
  readonly members: readonly string[];
  readonly facts: Pick<AttachedCluster, 'uid' | 'etcd' | 'kubernetesVersion' | 'secretsEncrypted'>;
  readonly kubeconfig: Attachment['kubeconfig'];
  readonly warnings: readonly string[];
}

export type InspectCluster = (
  attachment: Attachment,
  report: (line: string) => void,
) => Promise<ClusterInspection>;

/** @throws {ZonewrightError} `InvalidInput` unless objects can be restored into the cluster from backups of `sourceZone` */
export function assertClusterRestoresObjects(
  { name, kubernetesVersion }: AttachedCluster,
  sourceZone: string,
): void {
  const refuse = (why: string): never => {
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot restore objects into the attached cluster "${name}": ${why}`,
    );
  };
  if (kubernetesVersion === undefined)
    refuse(`it has no kubeconfig; add one with "zonewright etcd attach ${name} --kubeconfig <file>"`);
  if (sourceZone !== name)
    refuse(`it can use only its own backups; export those of "${sourceZone}" with "zonewright etcd open"`);
}
