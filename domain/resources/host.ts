import { z } from 'zod';
import { externalHostInvitationSchema } from '../hosts.ts';
import { defineResourceKind } from './resource.ts';

/**
 * A machine outside EC2. Creating it stores a join invitation; it is ready once the machine has presented its join
 * token.
 */
export const externalHost = defineResourceKind({
  kind: 'host',
  noun: 'host',
  plan: externalHostInvitationSchema.extend({ zone: z.string() }),
  ref: z.object({ id: z.string(), zone: z.string(), privateIp: z.string() }),
  identity: 'name',
  actions: ['s3:GetObject', 's3:PutObject', 's3:DeleteObjectVersion', 's3:ListBucketVersions'],
  readySeconds: 1,
});
