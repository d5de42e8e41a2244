import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/**
 * The certificates of one machine. The signer reads the signing requests from the machine's prefix in the zone store
 * and writes the certificates there. It signs only if EC2 and the zone manifest confirm the instance in the plan.
 */
export const machineCertificates = defineResourceKind({
  kind: 'machine-certificates',
  noun: 'machine certificates',
  plan: z.strictObject({
    bucket: z.string(),
    /** The key prefix before `machines/`. Empty or ends with a slash. */
    storePrefix: z.string().default(''),
    /** The folder of the CAs in the bucket. */
    authorities: z.string(),
    roleId: z.string(),
    instanceId: z.string(),
    role: z.enum(['border', 'director', 'worker']),
    /** Facts about the zone and the machine that go into the certificates; see `domain/pki`. */
    facts: z.record(z.string(), z.unknown()),
    /** Set if the machine is a director that also gets the key that encrypts Secrets. */
    encryptSecrets: z.literal(true).optional(),
  }),
  /** `id` is the S3 key under which the signed certificates are stored. */
  ref: z.object({ id: z.string(), serials: z.array(z.string()) }),
  identity: 'name',
  waitsFor: 'the machine to boot and request its certificates',
  actions: [
    's3:GetObject',
    's3:PutObject',
    's3:DeleteObject',
    's3:DeleteObjectVersion',
    's3:ListBucket',
    's3:ListBucketVersions',
    'kms:Decrypt',
    'ec2:DescribeInstances',
  ],
});
