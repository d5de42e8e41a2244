import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A CA of a zone, or its service account key pair. The private key is stored encrypted in the zone store. */
export const authority = defineResourceKind({
  kind: 'authority',
  noun: 'certificate authority',
  plan: z.strictObject({
    bucket: z.string(),
    /** Folder in the bucket: `zones/<zone>/pki`. */
    prefix: z.string(),
    /** Which CA this is, e.g. `etcd`: the id of a profile in `domain/pki`. */
    profile: z.string(),
    zone: z.string(),
  }),
  /** `id` is the S3 key of the certificate. The encrypted private key is in the same folder. */
  ref: z.object({ id: z.string(), fingerprint: z.string() }),
  identity: 'name',
  actions: [
    's3:GetObject',
    's3:PutObject',
    's3:DeleteObject',
    's3:DeleteObjectVersion',
    's3:ListBucketVersions',
    'kms:GenerateDataKey',
    'kms:Decrypt',
    'kms:CreateKey',
    'kms:CreateAlias',
    'kms:ListAliases',
  ],
});
