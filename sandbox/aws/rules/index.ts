/** Lists the AWS API proxy's rules (middleware), outermost first. Responses pass through them in reverse. */
import type { AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { clientTokenEmulation } from './client-tokens.ts';
import { consoleOutputEmulation } from './console-output.ts';
import { defaultEbsKeyEmulation } from './default-volume-key.ts';
import { dependencyViolationEmulation } from './dependencies.ts';
import { detachedIamRoleEmulation } from './detached-roles.ts';
import { describeInstancesEmulation } from './describe-instances.ts';
import { elasticIpEmulation } from './elastic-addresses.ts';
import { stsEmulation } from './sts.ts';
import { amiTagEmulation } from './image-tags.ts';
import { amiEmulation } from './images.ts';
import { instanceAttributeEmulation } from './instance-attributes.ts';
import { instanceProfileEmulation } from './instance-profiles.ts';
import { instanceStateEmulation } from './instance-states.ts';
import { kmsKeyStateEmulation } from './kms-keys.ts';
import { loadBalancerEmulation } from './load-balancers.ts';
import { natGatewayEmulation } from './nat-gateways.ts';
import { networkInterfaceEmulation } from './network-interfaces.ts';
import { networkRequestEmulation } from './network-requests.ts';
import { instanceTypeOfferingEmulation } from './offerings.ts';
import { quotaEnforcementEmulation } from './quotas.ts';
import { apiThrottlingEmulation } from './request-rates.ts';
import { runInstancesEmulation } from './run-instances.ts';
import { serviceQuotasApiEmulation } from './service-quotas.ts';
import { securityGroupEmulation } from './security-group-rules.ts';
import { ebsSnapshotEmulation } from './snapshots.ts';
import { aclAssociationEmulation, subnetEmulation } from './subnets.ts';
import { ebsVolumeEmulation } from './volumes.ts';
import { vpcEndpointEmulation } from './vpc-endpoints.ts';
import { vpcConnectionEmulation } from './vpc-connections.ts';
import { spotRequestEmulation } from './spot-interruptions.ts';
import { accountPlanEmulation } from './account-plan.ts';
import { AutoScalingEmulation } from './auto-scaling.ts';

export const createAwsProxyMiddlewares = (world: SimulatedAccount): AwsBehaviorMiddleware[] => [
  apiThrottlingEmulation(world),
  stsEmulation(world),
  detachedIamRoleEmulation(world),
  instanceTypeOfferingEmulation(world),
  quotaEnforcementEmulation(world),
  serviceQuotasApiEmulation(world),
  accountPlanEmulation(world),
  world.route53,
  clientTokenEmulation(world),
  networkRequestEmulation(world),
  new AutoScalingEmulation(world),
  instanceProfileEmulation(world),
  runInstancesEmulation(world),
  describeInstancesEmulation(world),
  spotRequestEmulation(world),
  instanceStateEmulation(world),
  instanceAttributeEmulation(world),
  consoleOutputEmulation(world),
  amiEmulation(world),
  ebsSnapshotEmulation(world),
  amiTagEmulation(world),
  natGatewayEmulation(world),
  loadBalancerEmulation(world),
  elasticIpEmulation(world),
  networkInterfaceEmulation(world),
  dependencyViolationEmulation(world),
  securityGroupEmulation(world),
  subnetEmulation(world),
  aclAssociationEmulation(world),
  vpcEndpointEmulation(world),
  vpcConnectionEmulation(world),
  ebsVolumeEmulation(world),
  defaultEbsKeyEmulation(),
  kmsKeyStateEmulation(world),
];
