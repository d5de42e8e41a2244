import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const subnet = defineResourceKind({
  kind: 'subnet',
  noun: 'subnet',
  plan: z.strictObject({
    vpcId: z.string(),
    cidr: z.cidrv4(),
    availabilityZone: z.string(),
    /** Explicit CIDR reservations. AWS never assigns these addresses automatically. */
    reserved: z.array(z.cidrv4()).optional(),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'tags',
  actions: [
    'ec2:DescribeSubnets',
    'ec2:CreateSubnet',
    'ec2:DeleteSubnet',
    'ec2:GetSubnetCidrReservations',
    'ec2:CreateSubnetCidrReservation',
    'ec2:DescribeNetworkInterfaces',
    'ec2:CreateTags',
  ],
});
