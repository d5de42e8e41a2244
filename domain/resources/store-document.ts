import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A JSON document in the zone store. It is written once, and never overwrites a document of another owner. */
export const storeDocument = defineResourceKind({
  kind: 'store-document',
  noun: 'document in the zone store',
  plan: z.strictObject({ bucket: z.string(), key: z.string(), content: z.json() }),
  /** `id` is the S3 key of the document. */
  ref: z.object({ id: z.string(), versionId: z.string() }),
  identity: 'name',
  actions: [
    's3:GetObject',
    's3:PutObject',
    's3:DeleteObject',
    's3:DeleteObjectVersion',
    's3:ListBucketVersions',
  ],
});
