import { z } from 'zod';
import { etcdVolume } from '../volume.ts';
import { defineResourceKind } from './resource.ts';

/** An empty EBS volume that outlives the instances it is attached to. */
export const dataVolume = defineResourceKind({
  kind: 'data-volume',
  noun: 'volume',
  plan: z.strictObject({ availabilityZone: z.string(), encrypted: z.boolean(), volume: etcdVolume }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: ['ec2:DescribeVolumes', 'ec2:CreateVolume', 'ec2:DeleteVolume', 'ec2:CreateTags'],
  readySeconds: 1,
});
