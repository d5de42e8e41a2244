import { DescribeSecurityGroupsCommand, type EC2Client, type Filter } from '@aws-sdk/client-ec2';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { activityAgeMs } from '../runtime/clock.ts';

/** How long a new security group may be missing from EC2's answers. */
const VISIBLE_AFTER_MS = 60_000;

/** Returns the ids of all security groups of an instance. `securityGroupNames` are looked up in the VPC of `securityGroupIds`. */
export async function securityGroupIdsOf(
  ec2: EC2Client,
  { securityGroupIds, securityGroupNames }: PlanOf<'instance'>,
  abortSignal: AbortSignal,
): Promise<string[]> {
  if (securityGroupNames === undefined) return securityGroupIds;
  const list = async (filter: Filter) =>
    (await ec2.send(new DescribeSecurityGroupsCommand({ Filters: [filter] }), { abortSignal }))
      .SecurityGroups ?? [];
  const [[own], named] = await Promise.all([
    list({ Name: 'group-id', Values: securityGroupIds }),
    list({ Name: 'group-name', Values: securityGroupNames }),
  ]);
  const idOf = (name: string): string => {
    const id = named.find(({ GroupName, VpcId }) => GroupName === name && VpcId === own?.VpcId)?.GroupId;
    if (id !== undefined) return id;
    if (activityAgeMs() < VISIBLE_AFTER_MS) throw new NotYet(`waiting for security group "${name}"`, 1_000);
    throw new ZonewrightError(
      'Broken',
      `Cannot launch the instance: its VPC has no security group "${name}"`,
    );
  };
  return [...securityGroupIds, ...securityGroupNames.map(idOf)];
}
