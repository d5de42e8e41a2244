import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Name prefix that identifies zonewright's load balancers, because Elastic Load Balancing cannot filter by tag. */
export const BALANCER_PREFIX = 'zw-';

const ELB_ACTIONS = [
  'DescribeLoadBalancers',
  'DescribeListeners',
  'DescribeTargetGroups',
  'DescribeTargetHealth',
  'DescribeTags',
  'CreateLoadBalancer',
  'CreateTargetGroup',
  'CreateListener',
  'AddTags',
  'ModifyTargetGroupAttributes',
  'RegisterTargets',
  'DeregisterTargets',
  'DeleteListener',
  'DeleteTargetGroup',
  'DeleteLoadBalancer',
];

/** An internet-facing Network Load Balancer, with a listener and a target group for each TCP port. */
export const loadBalancer = defineResourceKind({
  kind: 'load-balancer',
  noun: 'load balancer',
  plan: z.strictObject({
    /** The load balancer's name. Target groups append their port to it, and must fit AWS's limit of 32 characters. */
    name: z.string().startsWith(BALANCER_PREFIX).max(26),
    vpcId: z.string(),
    subnetIds: z.array(z.string()).min(1),
    securityGroupId: z.string(),
    ports: z.array(z.number().int()),
    /** The IP addresses of the targets. They stay valid when a machine is replaced by one with the same address. */
    targets: z.array(z.ipv4()),
    /** Path for HTTPS health checks. Default: a TCP health check. */
    healthPath: z.string().optional(),
    /** Enables client IP preservation. */
    showsClients: z.boolean(),
  }),
  /** `id` is the load balancer's ARN. */
  ref: z.object({ id: z.string(), dnsName: z.string(), hostedZoneId: z.string() }),
  identity: 'name',
  actions: [
    ...ELB_ACTIONS.map((action) => `elasticloadbalancing:${action}`),
    // Some accounts require this for a load balancer with a security group.
    'ec2:GetSecurityGroupsForVpc',
    // Creating an account's first load balancer needs the next two actions.
    'ec2:DescribeAccountAttributes',
    'iam:CreateServiceLinkedRole',
  ],
  readySeconds: 2,
});
