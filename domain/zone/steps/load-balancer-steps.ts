/** Optional Network Load Balancers in front of the borders and the API servers. */
import { sha256Hex } from '../../hash.ts';
import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { BALANCER_PREFIX } from '../../resources/load-balancer.ts';
import { directorAddresses, maxDirectors, AZ_LETTERS } from '../layout/addresses.ts';
import { machinesWithRole, type ZoneLayout } from '../layout/layout.ts';
import { PUBLIC_ROUTE_STEP, subnetStep, vpcIdOf } from './network-steps.ts';
import {
  securityGroupPeer,
  securityGroupRulesStep,
  securityGroupStep,
  tcpRule,
  ANY_IPV4_PEER,
  type LoadBalancedRole,
  type PlannedSecurityGroupRule,
  type SecurityGroupRuleSet,
} from './rules.ts';

export const API_PORT = 6443;

export const balancerStep = (role: LoadBalancedRole): StepName<'load-balancer'> =>
  `network/load-balancer-${role}`;

/** The roles that have a load balancer. */
export const loadBalancedRoles = ({ spec }: ZoneLayout): LoadBalancedRole[] => [
  ...(spec.border.loadBalancer ? (['border'] as const) : []),
  ...(spec.api?.by === 'load-balancer' ? (['director'] as const) : []),
];

export const balancerPorts = ({ spec }: Pick<ZoneLayout, 'spec'>, role: LoadBalancedRole): number[] =>
  role === 'border' ? [...new Set(spec.border.publicPorts)] : [API_PORT];

export const balancerSteps = (layout: ZoneLayout): PlannedStep[] =>
  loadBalancedRoles(layout).map((role) => ({
    step: balancerStep(role),
    kind: 'load-balancer',
    name: `${layout.domain}-${role}`,
    role,
    summary: `creating the load balancer of the ${role}s`,
    plan: {
      // The name includes a hash of the domain, because several environments can share an account.
      name: `${BALANCER_PREFIX}${layout.zone}-${sha256Hex(layout.domain).slice(0, 7)}-${role}`,
      vpcId: vpcIdOf(layout.spec),
      subnetIds: AZ_LETTERS.map((letter) => output(subnetStep(`public-${letter}`))),
      securityGroupId: output(securityGroupStep(`${role}-balancer`)),
      ports: balancerPorts(layout, role),
      ...targetsOf(layout, role),
    },
    after: [PUBLIC_ROUTE_STEP, securityGroupRulesStep(`${role}-balancer`)],
  }));

/**
 * Returns a load balancer's targets: the current borders, or all director addresses, whether or not they are in use.
 */
const targetsOf = (layout: ZoneLayout, role: LoadBalancedRole) =>
  role === 'border'
    ? { targets: machinesWithRole(layout, role).map(({ privateIp }) => privateIp), showsClients: true }
    : {
        targets: directorAddresses(layout.addresses, maxDirectors(layout.spec)),
        healthPath: '/readyz',
        showsClients: false,
      };

const apiClients = ({ spec }: ZoneLayout): PlannedSecurityGroupRule[] =>
  [...new Set(spec.api?.from)].map((cidr) => tcpRule(API_PORT, { cidr }, 'API server, from outside'));

export const balancerSecurityGroupRules = (
  layout: ZoneLayout,
  role: LoadBalancedRole,
): SecurityGroupRuleSet => ({
  ingress:
    role === 'border'
      ? balancerPorts(layout, role).map((port) => tcpRule(port, ANY_IPV4_PEER, 'public'))
      : apiClients(layout),
  egress: balancerPorts(layout, role).map((port) => tcpRule(port, securityGroupPeer(role), 'targets')),
});

/** The rules that let clients outside the zone reach the API servers. */
export const externalApiServerIngressRules = (layout: ZoneLayout): PlannedSecurityGroupRule[] =>
  loadBalancedRoles(layout).includes('director')
    ? [tcpRule(API_PORT, securityGroupPeer('director-balancer'), 'API server')]
    : apiClients(layout);

/** The fields of an alias record that points at a role's load balancer. */
export const aliasRecordForLoadBalancer = (role: LoadBalancedRole) => ({
  values: [output(balancerStep(role), 'dnsName')],
  aliasIn: output(balancerStep(role), 'hostedZoneId'),
});
