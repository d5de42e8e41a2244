import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A copy of an etcd snapshot in a machine's own prefix of the zone store, where the machine can read it. */
export const snapshotCopy = defineResourceKind({
  kind: 'snapshot-copy',
  noun: 'snapshot copy',
  plan: z.strictObject({
    bucket: z.string(),
    /** The S3 object to copy: the exact version of the snapshot that passed a test restore. */
    from: z.strictObject({ key: z.string(), versionId: z.string() }),
    /** Checksum of the whole snapshot, in hex. */
    sha256: z.string().regex(/^[0-9a-f]{64}$/),
    bytes: z.number().int().positive(),
    /** How much to bump etcd's revision in the restore. The machine reads it from the copy's S3 metadata. */
    bumpRevision: z.number().int().min(0),
    roleId: z.string(),
    instanceId: z.string(),
    storePrefix: z.string().default(''),
  }),
  /** `id` is the S3 key of the copy. */
  ref: z.object({ id: z.string(), versionId: z.string() }),
  identity: 'name',
  actions: [
    's3:GetObject',
    's3:GetObjectVersion',
    's3:PutObject',
    's3:AbortMultipartUpload',
    's3:ListBucketMultipartUploads',
    's3:DeleteObject',
    's3:DeleteObjectVersion',
    's3:ListBucketVersions',
  ],
});
