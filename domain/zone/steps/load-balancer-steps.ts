/** Optional Network Load Balancers in front of the borders and the API servers. */
import { sha256Hex } from '../../hash.ts';
import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { BALANCER_PREFIX } from '../../resources/load-balancer.ts';
import { directorAddresses, directorSlots, AZ_LETTERS } from '../layout/addresses.ts';
import { machinesOf, type ZoneLayout } from '../layout/layout.ts';
import { PUBLIC_ROUTE, subnetStep, VPC } from './network-steps.ts';
import {
  groupPeer,
  rulesStep,
  securityGroupStep,
  tcp,
  ANYWHERE,
  type BalancedRole,
  type Rule,
  type Rules,
} from './rules.ts';

export const API_PORT = 6443;

export const balancerStep = (role: BalancedRole): StepName<'load-balancer'> =>
  `network/load-balancer-${role}`;

/** The roles that have a load balancer. */
export const loadBalancedRoles = ({ spec }: ZoneLayout): BalancedRole[] => [
  ...(spec.border.loadBalancer ? (['border'] as const) : []),
  ...(spec.api?.by === 'load-balancer' ? (['director'] as const) : []),
];

export const balancerPorts = ({ spec }: Pick<ZoneLayout, 'spec'>, role: BalancedRole): number[] =>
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
      vpcId: output(VPC),
      subnetIds: AZ_LETTERS.map((letter) => output(subnetStep(`public-${letter}`))),
      securityGroupId: output(securityGroupStep(`${role}-balancer`)),
      ports: balancerPorts(layout, role),
      ...targetsOf(layout, role),
    },
    after: [PUBLIC_ROUTE, rulesStep(`${role}-balancer`)],
  }));

/**
 * Returns a load balancer's targets: the current borders, or all director addresses, whether or not they are in use.
 */
const targetsOf = (layout: ZoneLayout, role: BalancedRole) =>
  role === 'border'
    ? { targets: machinesOf(layout, role).map(({ privateIp }) => privateIp), showsClients: true }
    : {
        targets: directorAddresses(layout.addresses, directorSlots(layout.spec)),
        healthPath: '/readyz',
        showsClients: false,
      };

const apiClients = ({ spec }: ZoneLayout): Rule[] =>
  [...new Set(spec.api?.from)].map((cidr) => tcp(API_PORT, { cidr }, 'API server, from outside'));

export const balancerRules = (layout: ZoneLayout, role: BalancedRole): Rules => ({
  ingress:
    role === 'border'
      ? balancerPorts(layout, role).map((port) => tcp(port, ANYWHERE, 'public'))
      : apiClients(layout),
  egress: balancerPorts(layout, role).map((port) => tcp(port, groupPeer(role), 'targets')),
});

/** The rules that let clients outside the zone reach the API servers. */
export const externalApiRules = (layout: ZoneLayout): Rule[] =>
  loadBalancedRoles(layout).includes('director')
    ? [tcp(API_PORT, groupPeer('director-balancer'), 'API server')]
    : apiClients(layout);

/** The fields of an alias record that points at a role's load balancer. */
export const balancerAlias = (role: BalancedRole) => ({
  values: [output(balancerStep(role), 'dnsName')],
  aliasIn: output(balancerStep(role), 'hostedZoneId'),
});
