import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const transitAttachment = defineResourceKind({
  kind: 'transit-attachment',
  noun: 'transit gateway attachment',
  plan: z.strictObject({ transitGatewayId: z.string(), vpcId: z.string(), subnetIds: z.array(z.string()) }),
  ref: z.object({ id: z.string() }),
  identity: 'tags',
  readySeconds: 60,
  actions: [
    'ec2:DescribeTransitGatewayVpcAttachments',
    'ec2:CreateTransitGatewayVpcAttachment',
    'ec2:DeleteTransitGatewayVpcAttachment',
    'ec2:CreateTags',
    'iam:CreateServiceLinkedRole',
  ],
});
