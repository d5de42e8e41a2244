/** Lists the AWS API proxy's rules (middleware), outermost first. Responses pass through them in reverse. */
import type { ProxyRule } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { clientTokensRule } from './client-tokens.ts';
import { consoleOutputRule } from './console-output.ts';
import { defaultVolumeKeyRule } from './default-volume-key.ts';
import { dependenciesRule } from './dependencies.ts';
import { detachedRolesRule } from './detached-roles.ts';
import { describeInstancesRule } from './describe-instances.ts';
import { elasticAddressesRule } from './elastic-addresses.ts';
import { stsRule } from './sts.ts';
import { imageTagsRule } from './image-tags.ts';
import { imagesRule } from './images.ts';
import { instanceAttributesRule } from './instance-attributes.ts';
import { instanceProfilesRule } from './instance-profiles.ts';
import { instanceStatesRule } from './instance-states.ts';
import { loadBalancersRule } from './load-balancers.ts';
import { natGatewaysRule } from './nat-gateways.ts';
import { networkInterfacesRule } from './network-interfaces.ts';
import { offeringsRule } from './offerings.ts';
import { quotasRule } from './quotas.ts';
import { requestRatesRule } from './request-rates.ts';
import { runInstancesRule } from './run-instances.ts';
import { serviceQuotasRule } from './service-quotas.ts';
import { securityGroupsRule } from './security-group-rules.ts';
import { snapshotsRule } from './snapshots.ts';
import { subnetsRule } from './subnets.ts';
import { volumesRule } from './volumes.ts';
import { vpcEndpointsRule } from './vpc-endpoints.ts';

export const createProxyRules = (world: SimulatedAccount): ProxyRule[] => [
  requestRatesRule(world),
  stsRule(world),
  detachedRolesRule(world),
  offeringsRule(world),
  quotasRule(world),
  serviceQuotasRule(world),
  world.route53,
  clientTokensRule(world),
  instanceProfilesRule(world),
  runInstancesRule(world),
  describeInstancesRule(world),
  instanceStatesRule(world),
  instanceAttributesRule(world),
  consoleOutputRule(world),
  imagesRule(world),
  snapshotsRule(world),
  imageTagsRule(world),
  natGatewaysRule(world),
  loadBalancersRule(world),
  elasticAddressesRule(world),
  networkInterfacesRule(world),
  dependenciesRule(world),
  securityGroupsRule(world),
  subnetsRule(world),
  vpcEndpointsRule(world),
  volumesRule(world),
  defaultVolumeKeyRule(),
];
