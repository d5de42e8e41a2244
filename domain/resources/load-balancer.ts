import { z } from 'zod';
import { resource } from './resource.ts';

/** How the names of all that zonewright makes begin: Elastic Load Balancing finds nothing by tags. */
export const BALANCER_PREFIX = 'zw-';

const OF_BALANCERS = [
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

/** A network load balancer that faces the internet, with a listener and a target group for each TCP port. */
export const loadBalancer = resource({
  kind: 'load-balancer',
  noun: 'load balancer',
  plan: z.strictObject({
    /** Its groups are called so, with their ports: AWS allows 32 characters. */
    name: z.string().startsWith(BALANCER_PREFIX).max(26),
    vpcId: z.string(),
    subnetIds: z.array(z.string()).min(1),
    securityGroupId: z.string(),
    ports: z.array(z.number().int()),
    /** Addresses, which slots keep from one machine to the next. */
    targets: z.array(z.ipv4()),
    /** Asked for by HTTPS; without it whoever takes a connection is healthy. */
    healthPath: z.string().optional(),
    /** Targets see the addresses of clients instead of its own. */
    showsClients: z.boolean(),
  }),
  /** `id` is its ARN. */
  ref: z.object({ id: z.string(), dnsName: z.string(), hostedZoneId: z.string() }),
  identity: 'name',
  actions: [
    ...OF_BALANCERS.map((action) => `elasticloadbalancing:${action}`),
    // Some accounts require this for a load balancer with a security group.
    'ec2:GetSecurityGroupsForVpc',
    // The first load balancer of an account needs these two.
    'ec2:DescribeAccountAttributes',
    'iam:CreateServiceLinkedRole',
  ],
  readySeconds: 2,
});
