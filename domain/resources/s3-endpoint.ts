import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** An S3 gateway endpoint. It keeps S3 traffic off the NAT gateway, which charges per byte. */
export const s3Endpoint = defineResourceKind({
  kind: 's3-endpoint',
  noun: 'S3 gateway endpoint',
  plan: z.strictObject({ vpcId: z.string(), region: z.string(), routeTableIds: z.array(z.string()) }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: ['ec2:DescribeVpcEndpoints', 'ec2:CreateVpcEndpoint', 'ec2:DeleteVpcEndpoints', 'ec2:CreateTags'],
});
