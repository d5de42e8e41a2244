/**
 * Network load balancers that forward real connections, with a provisioning delay, health checks and target draining.
 * https://docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_CreateLoadBalancer.html
 */
import { SimulatedLoadBalancers } from '../ec2/balancers.ts';
import {
  AwsError,
  isReadOnlyAction,
  parseListParameter,
  parseStructListParameter,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlTextOrEmpty, xmlChild, type XmlObject } from '../proxy/xml.ts';
import { missingInternetGatewayFailure } from './nat-gateways.ts';

export function loadBalancerEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  const balancers = new SimulatedLoadBalancers(world, world.startBalancer);
  return {
    name: 'load-balancers',
    actions: ['elasticloadbalancing:*', 'ec2:DescribeAddresses'],
    async apply(call, next) {
      if (call.service === 'ec2') return withManagedAddresses(balancers, call, await next(call));
      const answer = isReadOnlyAction(call.action)
        ? await next(call)
        : await world.ec2Lock(() => change(world, balancers, call, next));
      const result = resultOf(call, answer);
      for (const one of xmlItems(result, 'LoadBalancers'))
        one['State'] = { Code: balancers.stateOf(xmlTextOrEmpty(one, 'LoadBalancerArn')) };
      if (call.action === 'DescribeTargetHealth') {
        const member = balancers
          .healthOf(call.params.get('TargetGroupArn') ?? '')
          .map(({ address, state }) => ({ Target: { Id: address }, TargetHealth: { State: state } }));
        result['TargetHealthDescriptions'] = { member };
      }
      return answer;
    },
  };
}

/**
 * EC2 lists load balancer addresses along with the account's Elastic IPs. They have no tags, and they match none of the
 * filters that zonewright uses.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Address.html
 */
function withManagedAddresses(
  balancers: SimulatedLoadBalancers,
  { params, identity }: AwsCall,
  answer: AwsResponse,
): AwsResponse {
  const isFiltered = [...params.keys()].some((key) => /^(Filter|AllocationId|PublicIp)\./.test(key));
  // Internal reads skip these addresses, because they do not count towards the Elastic IP quota.
  if (isFiltered || identity.arn === 'internal' || answer.document === undefined) return answer;
  const { fields } = answer.document;
  const managed = balancers.addresses.map((publicIp) => ({ publicIp, domain: 'vpc', serviceManaged: 'nlb' }));
  fields['addressesSet'] = { item: [...xmlItems(fields, 'addressesSet'), ...managed] };
  return answer;
}

const resultOf = ({ action }: AwsCall, { document }: AwsResponse) =>
  xmlChild(document?.fields, `${action}Result`);

async function change(
  world: SimulatedAccount,
  balancers: SimulatedLoadBalancers,
  call: AwsCall,
  next: NextHandler,
): Promise<AwsResponse> {
  const { action, params } = call;
  if (action === 'CreateLoadBalancer') return create(world, balancers, call, next);
  const repeated = await repeatedGroupCall(balancers, call);
  if (repeated !== undefined) {
    const fields = { [`${action}Result`]: repeated, ResponseMetadata: { RequestId: call.id } };
    return { status: 200, headers: {}, document: { name: `${action}Response`, fields } };
  }
  const answer = await next(call);
  if (action === 'DeleteLoadBalancer')
    balancers
      .remove(params.get('LoadBalancerArn') ?? '')
      .catch((error: unknown) => console.error('Cannot remove a load balancer', error));
  if (action.endsWith('Targets')) {
    const addresses = parseStructListParameter(params, 'Targets.member').map(
      (target) => target.get('Id') ?? '',
    );
    const group = params.get('TargetGroupArn') ?? '';
    if (action === 'RegisterTargets') balancers.register(group, addresses);
    else await balancers.deregister(group, addresses);
  }
  await balancers.sync();
  return answer;
}

/** Returns the result of a call that creates an identical target group, or deletes a missing one. Both succeed on AWS. */
async function repeatedGroupCall(
  balancers: SimulatedLoadBalancers,
  { action, params }: AwsCall,
): Promise<XmlObject | undefined> {
  if (action !== 'CreateTargetGroup' && action !== 'DeleteTargetGroup') return undefined;
  const groups = await balancers.list('DescribeTargetGroups', 'TargetGroups');
  if (action === 'DeleteTargetGroup')
    return groups.some((one) => one['TargetGroupArn'] === params.get('TargetGroupArn')) ? undefined : {};
  const group = groups.find((one) => one['TargetGroupName'] === params.get('Name'));
  const isSame = group && [...params].every(([name, value]) => (group[name] ?? value) === value);
  return isSame ? { TargetGroups: { member: [group] } } : undefined;
}

async function create(
  world: SimulatedAccount,
  balancers: SimulatedLoadBalancers,
  call: AwsCall,
  next: NextHandler,
): Promise<AwsResponse> {
  const { params } = call;
  const [subnetId = params.get('SubnetMappings.member.1.SubnetId') ?? ''] = parseListParameter(
    params,
    'Subnets.member',
  );
  const all = await balancers.list('DescribeLoadBalancers', 'LoadBalancers');
  if (all.some((one) => one['LoadBalancerName'] === params.get('Name')))
    throw new AwsError('DuplicateLoadBalancerName', 'A load balancer with the same name exists');
  const failure = await missingInternetGatewayFailure(world, subnetId);
  if (failure !== undefined) throw new AwsError('InvalidSubnet', failure.message);
  const answer = await next(call);
  await balancers.add(
    xmlItems(resultOf(call, answer), 'LoadBalancers')[0]!,
    subnetId,
    parseListParameter(params, 'SecurityGroups.member'),
  );
  return answer;
}
