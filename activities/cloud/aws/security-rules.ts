import {
  AuthorizeSecurityGroupEgressCommand,
  AuthorizeSecurityGroupIngressCommand,
  RevokeSecurityGroupEgressCommand,
  RevokeSecurityGroupIngressCommand,
  type EC2Client,
  type IpPermission,
  type SecurityGroup,
} from '@aws-sdk/client-ec2';
import type { PlanOf } from '../../../domain/resources/index.ts';

type PlannedRule = PlanOf<'security-group-rules'>['ingress'][number];

/** A security group rule with a single peer. EC2 groups such rules by port. */
export interface SecurityGroupRule extends Omit<PlannedRule, 'description'> {
  readonly direction: 'ingress' | 'egress';
  readonly description?: string | undefined;
}

/** The rule that EC2 adds to every new security group. */
export const DEFAULT_EGRESS: SecurityGroupRule = {
  direction: 'egress',
  protocol: '-1',
  peer: { cidr: '0.0.0.0/0' },
};

/** Flattens a security group's permissions into single-peer rules. */
export function securityGroupRulesOf(group: SecurityGroup): SecurityGroupRule[] {
  const expand = (direction: SecurityGroupRule['direction'], permissions: IpPermission[] | undefined) =>
    (permissions ?? []).flatMap((permission) => rulesOfPermission(direction, permission));
  return [...expand('ingress', group.IpPermissions), ...expand('egress', group.IpPermissionsEgress)];
}

function rulesOfPermission(
  direction: SecurityGroupRule['direction'],
  permission: IpPermission,
): SecurityGroupRule[] {
  const protocol = (permission.IpProtocol ?? '-1') as SecurityGroupRule['protocol'];
  const ports =
    protocol === '-1'
      ? {}
      : {
          ...(permission.FromPort === undefined ? {} : { fromPort: permission.FromPort }),
          ...(permission.ToPort === undefined ? {} : { toPort: permission.ToPort }),
        };
  const base = { direction, protocol, ...ports };
  return [
    ...(permission.IpRanges ?? []).map(({ CidrIp = '', Description }) => ({
      ...base,
      peer: { cidr: CidrIp },
      description: Description,
    })),
    ...(permission.UserIdGroupPairs ?? []).map(({ GroupId = '', Description }) => ({
      ...base,
      peer: { securityGroupId: GroupId },
      description: Description,
    })),
  ];
}

/** Identifies a rule. EC2 treats rules that differ only in their description as the same rule. */
export const securityGroupRuleKey = ({
  direction,
  protocol,
  fromPort,
  toPort,
  peer,
}: SecurityGroupRule): string => {
  const ports = protocol === '-1' ? '' : ` ${fromPort ?? -1}-${toPort ?? -1}`;
  return `${direction} ${protocol}${ports} ${'cidr' in peer ? peer.cidr : peer.securityGroupId}`;
};

/** Converts a rule to EC2's format. Includes the description even for a revoke, because AWS emulators compare it. */
function permissionOf(rule: SecurityGroupRule): IpPermission {
  const { protocol, fromPort, toPort, peer, description } = rule;
  const described = description === undefined ? {} : { Description: description };
  return {
    IpProtocol: protocol,
    ...(protocol === '-1' ? {} : { FromPort: fromPort ?? -1, ToPort: toPort ?? -1 }),
    ...('cidr' in peer
      ? { IpRanges: [{ CidrIp: peer.cidr, ...described }] }
      : { UserIdGroupPairs: [{ GroupId: peer.securityGroupId, ...described }] }),
  };
}

const requestFor = (GroupId: string, rules: readonly SecurityGroupRule[], wanted: 'ingress' | 'egress') => ({
  GroupId,
  IpPermissions: rules.filter(({ direction }) => direction === wanted).map(permissionOf),
});

/** Adds rules to a security group, with one request for ingress and one for egress. */
export async function authorizeRules(
  ec2: EC2Client,
  GroupId: string,
  rules: readonly SecurityGroupRule[],
  signal: AbortSignal,
): Promise<void> {
  const ingress = requestFor(GroupId, rules, 'ingress');
  const egress = requestFor(GroupId, rules, 'egress');
  if (ingress.IpPermissions.length > 0)
    await ec2.send(new AuthorizeSecurityGroupIngressCommand(ingress), { abortSignal: signal });
  if (egress.IpPermissions.length > 0)
    await ec2.send(new AuthorizeSecurityGroupEgressCommand(egress), { abortSignal: signal });
}

/** Removes rules from a security group, with one request for ingress and one for egress. */
export async function revokeRules(
  ec2: EC2Client,
  GroupId: string,
  rules: readonly SecurityGroupRule[],
  signal: AbortSignal,
): Promise<void> {
  const ingress = requestFor(GroupId, rules, 'ingress');
  const egress = requestFor(GroupId, rules, 'egress');
  if (ingress.IpPermissions.length > 0)
    await ec2.send(new RevokeSecurityGroupIngressCommand(ingress), { abortSignal: signal });
  if (egress.IpPermissions.length > 0)
    await ec2.send(new RevokeSecurityGroupEgressCommand(egress), { abortSignal: signal });
}
