/** Helpers for writing security group rules. */
import { output, type WithOutputReferences, type StepName } from '../../plan.ts';
import type { MachineRole } from '../../pki/facts.ts';
import type { PlanOf } from '../../resources/index.ts';

export type PlannedSecurityGroupRule = WithOutputReferences<
  PlanOf<'security-group-rules'>
>['ingress'][number];
export type SecurityGroupPeer = PlannedSecurityGroupRule['peer'];

export interface SecurityGroupRuleSet {
  readonly ingress: readonly PlannedSecurityGroupRule[];
  readonly egress: readonly PlannedSecurityGroupRule[];
}

export type LoadBalancedRole = Exclude<MachineRole, 'worker'>;
/** The machine roles and load balancers that have a security group. */
export type SecurityGroupOwner = MachineRole | `${LoadBalancedRole}-balancer`;

export const securityGroupStep = (role: SecurityGroupOwner): StepName<'security-group'> =>
  `network/security-group-${role}`;
export const securityGroupRulesStep = (role: SecurityGroupOwner): StepName<'security-group-rules'> =>
  `network/security-group-rules-${role}`;

export const ANY_IPV4_PEER: SecurityGroupPeer = { cidr: '0.0.0.0/0' };
export const securityGroupPeer = (role: SecurityGroupOwner): SecurityGroupPeer => ({
  securityGroupId: output(securityGroupStep(role)),
});

export const tcpRule = (
  port: number,
  peer: SecurityGroupPeer,
  description: string,
): PlannedSecurityGroupRule => ({
  protocol: 'tcp',
  fromPort: port,
  toPort: port,
  peer,
  description,
});
export const udpRule = (
  port: number,
  peer: SecurityGroupPeer,
  description: string,
): PlannedSecurityGroupRule => ({
  ...tcpRule(port, peer, description),
  protocol: 'udp',
});
export const allTrafficRule = (peer: SecurityGroupPeer, description: string): PlannedSecurityGroupRule => ({
  protocol: '-1',
  peer,
  description,
});

/** DNS needs both UDP and TCP. */
export const securityGroupRulesForDns = (peer: SecurityGroupPeer): PlannedSecurityGroupRule[] => [
  udpRule(53, peer, 'names of the zone'),
  tcpRule(53, peer, 'names of the zone'),
];
