import { z } from 'zod';
import { defineResourceKind } from './resource.ts';
import { INSTANCE_ID } from '../aws/identifiers.ts';

/** Stops an instance without terminating it. Undo starts it again. */
export const instanceStop = defineResourceKind({
  kind: 'instance-halt',
  noun: 'temporary stop of an EC2 instance',
  plan: z.strictObject({ instanceId: z.string().regex(INSTANCE_ID, 'the id of an EC2 instance') }),
  /** `id` is the instance's id. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: ['ec2:DescribeInstances', 'ec2:StopInstances', 'ec2:StartInstances'],
  readySeconds: 1,
});
