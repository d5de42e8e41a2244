/** All rules, outermost first. A call passes down the list, and its response passes back up. */
import type { Rule } from '../proxy/call.ts';
import type { World } from '../proxy/world.ts';
import { clientTokens } from './client-tokens.ts';
import { consoleOutput } from './console-output.ts';
import { defaultVolumeKey } from './default-volume-key.ts';
import { dependencies } from './dependencies.ts';
import { detachedRoles } from './detached-roles.ts';
import { describeInstances } from './describe-instances.ts';
import { elasticAddresses } from './elastic-addresses.ts';
import { identities } from './identities.ts';
import { imageTags } from './image-tags.ts';
import { images } from './images.ts';
import { instanceAttributes } from './instance-attributes.ts';
import { instanceProfiles } from './instance-profiles.ts';
import { instanceStates } from './instance-states.ts';
import { loadBalancers } from './load-balancers.ts';
import { natGateways } from './nat-gateways.ts';
import { networkInterfaces } from './network-interfaces.ts';
import { offerings } from './offerings.ts';
import { quotas } from './quotas.ts';
import { requestRates } from './request-rates.ts';
import { runInstances } from './run-instances.ts';
import { serviceQuotas } from './service-quotas.ts';
import { securityGroupRules } from './security-group-rules.ts';
import { snapshots } from './snapshots.ts';
import { subnets } from './subnets.ts';
import { volumes } from './volumes.ts';
import { vpcEndpoints } from './vpc-endpoints.ts';

export const rulesOf = (world: World): Rule[] => [
  requestRates(world),
  identities(world),
  detachedRoles(world),
  offerings(world),
  quotas(world),
  serviceQuotas(world),
  world.route53,
  clientTokens(world),
  instanceProfiles(world),
  runInstances(world),
  describeInstances(world),
  instanceStates(world),
  instanceAttributes(world),
  consoleOutput(world),
  images(world),
  snapshots(world),
  imageTags(world),
  natGateways(world),
  loadBalancers(world),
  elasticAddresses(world),
  networkInterfaces(world),
  dependencies(world),
  securityGroupRules(world),
  subnets(world),
  vpcEndpoints(world),
  volumes(world),
  defaultVolumeKey(),
];
