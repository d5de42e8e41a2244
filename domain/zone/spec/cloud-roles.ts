/**
 * IAM permissions that in-cluster controllers get through the worker nodes' role. Controllers can delete only resources
 * that they created and tagged, never the zone's own.
 */
import { partitionOf } from '../../aws/partitions.ts';
import { ebsKmsPolicyStatement } from '../../aws/volume-keys.ts';

interface Statement {
  readonly Effect: 'Allow';
  readonly Action: string[];
  readonly Resource: string[];
  readonly Condition?: Record<string, Record<string, string[]>>;
}

export const CLOUD_ROLES = ['cloud-controller', 'ebs-csi'] as const;
export type CloudRole = (typeof CLOUD_ROLES)[number];

/**
 * The Kubernetes cluster tag key. Its value is `owned` on resources that controllers create, and `shared` on those they
 * use.
 */
export const clusterTag = (domain: string): string => `kubernetes.io/cluster/${domain}`;

const ec2 = (...actions: string[]) => actions.map((action) => `ec2:${action}`);
const elb = (...actions: string[]) => actions.map((action) => `elasticloadbalancing:${action}`);

/**
 * The IAM actions of each controller, grouped by their condition. `reads`: no condition. `makes`: the request sets the
 * cluster tag. `owns`: the resource is tagged `owned`. `uses`: the resource is tagged `owned` or `shared`.
 */
const ACTIONS: Readonly<Record<CloudRole, Record<'reads' | 'makes' | 'owns' | 'uses', string[]>>> = {
  // Network load balancers only: https://cloud-provider-aws.sigs.k8s.io/prerequisites/#iam-policies
  'cloud-controller': {
    reads: [
      ...ec2('DescribeInstances', 'DescribeAvailabilityZones', 'DescribeRegions', 'DescribeInstanceTopology'),
      ...ec2('DescribeRouteTables', 'DescribeSecurityGroups', 'DescribeSubnets', 'DescribeVpcs'),
      // Elastic Load Balancing calls these as the caller of CreateLoadBalancer.
      ...ec2('DescribeAccountAttributes', 'DescribeAddresses', 'DescribeInternetGateways'),
      ...elb('DescribeLoadBalancers', 'DescribeLoadBalancerAttributes', 'DescribeListeners'),
      ...elb('DescribeTargetGroups', 'DescribeTargetGroupAttributes', 'DescribeTargetHealth'),
    ],
    makes: elb('CreateLoadBalancer', 'CreateTargetGroup'),
    owns: [
      ...elb('CreateListener', 'ModifyListener', 'DeleteListener', 'RegisterTargets', 'DeregisterTargets'),
      ...elb('ModifyTargetGroup', 'ModifyTargetGroupAttributes', 'DeleteTargetGroup'),
      ...elb('ModifyLoadBalancerAttributes', 'DeleteLoadBalancer'),
    ],
    uses: ec2('AuthorizeSecurityGroupIngress', 'RevokeSecurityGroupIngress'),
  },
  // Without snapshots: https://github.com/kubernetes-sigs/aws-ebs-csi-driver/blob/master/docs/example-iam-policy.json
  'ebs-csi': {
    reads: ec2(
      'DescribeInstances',
      'DescribeAvailabilityZones',
      'DescribeInstanceTypes',
      'DescribeVolumes',
      'DescribeVolumesModifications',
    ),
    makes: ec2('CreateVolume'),
    owns: ec2('DeleteVolume', 'ModifyVolume'),
    uses: ec2('AttachVolume', 'DetachVolume'),
  },
};

/**
 * Builds the IAM policy statements that the given in-cluster controllers need.
 *
 * @param domain the zone's domain. Omit it for the permissions boundary that all zones share, which only prevents
 *   controllers from deleting resources that zonewright created.
 */
export function controllerPolicyStatements(
  roles: readonly CloudRole[],
  { region, accountId }: { readonly region: string; readonly accountId: string },
  domain?: string,
): Statement[] {
  if (roles.length === 0) return [];
  const actionsFor = (need: keyof (typeof ACTIONS)[CloudRole]) => [
    ...new Set(roles.flatMap((role) => ACTIONS[role][need])),
  ];
  const arn = (service: string, resource: string): string =>
    `arn:${partitionOf(region)}:${service}:${region}:${accountId}:${resource}`;
  // Only EC2 documents a wildcard for the resource type in an ARN.
  const Resource = [arn('ec2', '*/*'), arn('elasticloadbalancing', '*')];
  const allow = (Action: string[], Condition?: Statement['Condition']): Statement => ({
    Effect: 'Allow',
    Action,
    Resource,
    ...(Condition && { Condition }),
  });
  const hasClusterTag = (key: string, ...values: string[]) =>
    domain === undefined ? undefined : { StringEquals: { [`aws:${key}/${clusterTag(domain)}`]: values } };
  return [
    { Effect: 'Allow', Action: actionsFor('reads'), Resource: ['*'] },
    allow(actionsFor('makes'), hasClusterTag('RequestTag', 'owned')),
    allow(
      actionsFor('owns'),
      hasClusterTag('ResourceTag', 'owned') ?? { Null: { 'aws:ResourceTag/zonewright:operation': ['true'] } },
    ),
    allow(actionsFor('uses'), hasClusterTag('ResourceTag', 'owned', 'shared')),
    // Allow tagging only at creation. Otherwise a controller could take over any resource by tagging it.
    allow(ec2('CreateTags'), { Null: { 'ec2:CreateAction': ['false'] } }),
    allow(elb('AddTags'), { Null: { 'elasticloadbalancing:CreateAction': ['false'] } }),
    ...(roles.includes('cloud-controller') ? [serviceLinkedRole(region, accountId)] : []),
    ...(roles.includes('ebs-csi') ? [ebsKmsPolicyStatement({ region })] : []),
  ];
}

/** Allows creating the service-linked role that Elastic Load Balancing needs for an account's first load balancer. */
const serviceLinkedRole = (region: string, accountId: string): Statement => ({
  Effect: 'Allow',
  Action: ['iam:CreateServiceLinkedRole'],
  Resource: [`arn:${partitionOf(region)}:iam::${accountId}:role/aws-service-role/elasticloadbalancing.*`],
});
