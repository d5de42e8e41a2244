/** IAM's simulator denies an action on a resource that is not of a type that the action takes, so it needs concrete ARNs. */
import { partitionOf } from '../../domain/partitions.ts';
import { BALANCER_PREFIX } from '../../domain/resources/load-balancer.ts';
import type { PolicyPlace } from '../../domain/worker-policies.ts';

const NAME = 'doctor';
const BALANCER = `${BALANCER_PREFIX}${NAME}/0`;

/** The last part of an ARN of the action's type. The first match wins. */
const EXAMPLES: readonly (readonly [actions: RegExp, resource: string])[] = [
  [/^ec2:.*NatGateway/, 'natgateway/nat-0'],
  [/^ec2:.*InternetGateway/, 'internet-gateway/igw-0'],
  [/^ec2:.*NetworkAcl/, 'network-acl/acl-0'],
  [/^ec2:.*NetworkInterface/, 'network-interface/eni-0'],
  [/^ec2:.*VpcEndpoint/, 'vpc-endpoint/vpce-0'],
  [/^ec2:.*Vpc/, 'vpc/vpc-0'],
  [/^ec2:.*SecurityGroup/, 'security-group/sg-0'],
  [/^ec2:.*Route/, 'route-table/rtb-0'],
  [/^ec2:.*Subnet/, 'subnet/subnet-0'],
  [/^ec2:.*Address/, 'elastic-ip/eipalloc-0'],
  [/^ec2:.*Volume/, 'volume/vol-0'],
  [/^ec2:.*Snapshot/, 'snapshot/snap-0'],
  [/^ec2:.*Image/, 'image/ami-0'],
  [/^ec2:/, 'instance/i-0'],
  [/^elasticloadbalancing:.*Target/, `targetgroup/${BALANCER}`],
  [/^elasticloadbalancing:(Delete|Modify)Listener/, `listener/net/${BALANCER}/0`],
  [/^elasticloadbalancing:/, `loadbalancer/net/${BALANCER}`],
];

/** Where a statement lists a pattern for each type, the type that an action takes. */
const TYPES: readonly (readonly [actions: RegExp, type: string])[] = [
  [/^iam:.*InstanceProfile/, ':instance-profile/'],
  [/^iam:/, ':role/'],
  [/^route53:.*HealthCheck/, ':healthcheck/'],
  [/^route53:GetChange$/, ':change/'],
  [/^route53:/, ':hostedzone/'],
];

/** @param patterns the `Resource` of the statement that allows the action */
export function simulatedResources(
  action: string,
  patterns: readonly string[],
  { region, accountId }: PolicyPlace,
): string[] {
  if (patterns.includes('*')) return ['*'];
  const [, example] = EXAMPLES.find(([actions]) => actions.test(action)) ?? [];
  if (example !== undefined) {
    const owner = /^(image|snapshot)\//.test(example) ? '' : accountId;
    return [`arn:${partitionOf(region)}:${action.split(':')[0]}:${region}:${owner}:${example}`];
  }
  const [, type = ''] = TYPES.find(([actions]) => actions.test(action)) ?? [];
  return patterns
    .filter((pattern) => pattern.includes(type))
    .map((pattern) => pattern.replace(':*:', `:${accountId}:`).replaceAll('*', NAME));
}
