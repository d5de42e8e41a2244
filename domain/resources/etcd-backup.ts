import { z } from 'zod';
import { backupStartRecordSchema } from '../etcd/backup.ts';
import { defineResourceKind } from './resource.ts';

/** The folder of a backup in the zone store. Deleting the resource deletes everything in the folder. */
export const etcdBackup = defineResourceKind({
  kind: 'etcd-backup',
  noun: 'etcd backup',
  plan: z.strictObject({
    bucket: z.string(),
    /** The backup's key prefix in the bucket, ending with a slash. */
    folder: z.string().regex(/zones\/[^/]+\/backups\/[^/]+\/$/, 'the folder of a backup'),
    claim: z.strictObject(backupStartRecordSchema.shape),
  }),
  /** `id` is the backup's key prefix in the bucket. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [
    's3:GetObject',
    's3:PutObject',
    's3:DeleteObject',
    's3:DeleteObjectVersion',
    's3:ListBucketVersions',
    's3:ListBucketMultipartUploads',
    's3:AbortMultipartUpload',
  ],
});
