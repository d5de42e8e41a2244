/** Helpers for writing security group rules. */
import { output, type Planned, type StepName } from '../../plan.ts';
import type { MachineRole } from '../../pki/facts.ts';
import type { PlanOf } from '../../resources/index.ts';

export type Rule = Planned<PlanOf<'security-group-rules'>>['ingress'][number];
export type Peer = Rule['peer'];

export interface Rules {
  readonly ingress: readonly Rule[];
  readonly egress: readonly Rule[];
}

export type BalancedRole = Exclude<MachineRole, 'worker'>;
/** The machine roles and load balancers that have a security group. */
export type SecurityGroupOwner = MachineRole | `${BalancedRole}-balancer`;

export const securityGroupStep = (role: SecurityGroupOwner): StepName<'security-group'> =>
  `network/security-group-${role}`;
export const rulesStep = (role: SecurityGroupOwner): StepName<'security-group-rules'> =>
  `network/security-group-rules-${role}`;

export const ANYWHERE: Peer = { cidr: '0.0.0.0/0' };
export const groupPeer = (role: SecurityGroupOwner): Peer => ({
  securityGroupId: output(securityGroupStep(role)),
});

export const tcp = (port: number, peer: Peer, description: string): Rule => ({
  protocol: 'tcp',
  fromPort: port,
  toPort: port,
  peer,
  description,
});
export const udp = (port: number, peer: Peer, description: string): Rule => ({
  ...tcp(port, peer, description),
  protocol: 'udp',
});
export const allTraffic = (peer: Peer, description: string): Rule => ({ protocol: '-1', peer, description });

/** DNS needs both UDP and TCP. */
export const dnsRules = (peer: Peer): Rule[] => [
  udp(53, peer, 'names of the zone'),
  tcp(53, peer, 'names of the zone'),
];
