import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** An AMI made from a stopped instance. */
export const image = defineResourceKind({
  kind: 'image',
  noun: 'image',
  plan: z.strictObject({
    instanceId: z.string(),
    /** Unique in account and region. */
    imageName: z.string().min(3).max(128),
    description: z.string().max(255),
    /** The image's provenance, written as tags on the image and its snapshots. */
    lineage: z.record(z.string(), z.string()),
  }),
  ref: z.object({ id: z.string(), snapshotIds: z.array(z.string()), imageName: z.string() }),
  identity: 'name',
  actions: [
    'ec2:DescribeImages',
    'ec2:DescribeSnapshots',
    'ec2:CreateImage',
    'ec2:CreateTags',
    'ec2:DeregisterImage',
    'ec2:DeleteSnapshot',
  ],
  readySeconds: 2,
});
