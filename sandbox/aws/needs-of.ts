/**
 * What a call needs to be allowed, in the words of policies.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
import type { Call } from './call.ts';
import { ec2Needs, tagContext } from './ec2-needs.ts';
import { iamNeeds } from './iam-needs.ts';
import { kmsNeeds } from './kms-needs.ts';
import type { Account, Need } from './need.ts';

/** Everything that must be allowed for the call to go on. */
export async function needsOf(call: Call, account: Account): Promise<Need[]> {
  if (call.service === 'ec2') return ec2Needs(call, account);
  if (call.service === 'iam') return iamNeeds(call, account);
  if (call.service === 'kms') return kmsNeeds(call, account);
  const action = `${call.service}:${call.action}`;
  if (call.service === 'elasticloadbalancing')
    return [...balancingNeeds(call, account), ...dependentNeeds(call, account)];
  if (call.service !== 'route53') return [{ action, resource: call.params.get('RoleArn') ?? '*' }];
  const [, type, id] = /\/(hostedzone|change|healthcheck)\/([^/]+)/.exec(call.path) ?? [];
  return [{ action, resource: type === undefined ? '*' : `arn:aws:route53:::${type}/${id}` }];
}

/** https://docs.aws.amazon.com/elasticloadbalancing/latest/userguide/elb-api-permissions.html */
const DESCRIBED: Readonly<Record<string, readonly string[]>> = {
  CreateLoadBalancer: [
    'AccountAttributes',
    'Addresses',
    'InternetGateways',
    'SecurityGroups',
    'Subnets',
    'Vpcs',
  ],
  CreateTargetGroup: ['InternetGateways', 'Vpcs'],
  RegisterTargets: ['Instances', 'InternetGateways', 'Subnets', 'Vpcs'],
};

/** What Elastic Load Balancing calls as the caller. Each load balancer is treated as the account's first. */
function dependentNeeds({ action, params }: Call, { region, accountId }: Account): Need[] {
  const needs: Need[] = (DESCRIBED[action] ?? []).map((what) => ({
    action: `ec2:Describe${what}`,
    resource: '*',
  }));
  if (action !== 'CreateLoadBalancer') return needs;
  const role = 'aws-service-role/elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing';
  needs.push({ action: 'iam:CreateServiceLinkedRole', resource: `arn:aws:iam::${accountId}:role/${role}` });
  // Only some accounts require it: https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/3917
  if (params.has('SecurityGroups.member.1'))
    needs.push({
      action: 'ec2:GetSecurityGroupsForVpc',
      resource: `arn:aws:ec2:${region}:${accountId}:vpc/*`,
    });
  return needs;
}

/** Who tags what is made needs leave for both. */
function balancingNeeds(call: Call, account: Account): Need[] {
  const [resource, context] = [balancedBy(call, account), tagContext(call.params)];
  const own = { action: `elasticloadbalancing:${call.action}`, resource, context };
  if (!call.action.startsWith('Create') || !('aws:TagKeys' in context)) return [own];
  const creating = { ...context, 'elasticloadbalancing:CreateAction': call.action };
  return [own, { action: 'elasticloadbalancing:AddTags', resource, context: creating }];
}

/** https://docs.aws.amazon.com/service-authorization/latest/reference/list_awselasticloadbalancingv2.html */
function balancedBy({ action, params }: Call, { region, accountId }: Account): string {
  if (action.startsWith('Describe')) return '*';
  const type = action === 'CreateTargetGroup' ? 'targetgroup' : 'loadbalancer/net';
  const named = [...params.values()].find((value) => value.startsWith('arn:aws:elasticloadbalancing:'));
  return named ?? `arn:aws:elasticloadbalancing:${region}:${accountId}:${type}/${params.get('Name')}/*`;
}
