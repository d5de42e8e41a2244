import {
  CreateSecurityGroupCommand,
  DeleteSecurityGroupCommand,
  DescribeSecurityGroupsCommand,
  paginateDescribeSecurityGroups,
  type Filter,
  type SecurityGroup,
} from '@aws-sdk/client-ec2';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { clusterTag } from '../../domain/zone/spec/cloud-roles.ts';
import { deleteOrReportBlockers } from '../cloud/aws/dependency-violations.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import {
  authorizeRules,
  DEFAULT_EGRESS,
  revokeRules,
  securityGroupRuleKey,
  securityGroupRulesOf,
  type SecurityGroupRule,
} from '../cloud/aws/security-rules.ts';
import { requireAwsResponseField, missingComponentsField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

/** Handler for security groups. Names are unique per VPC, so a group is also found by name if its tags differ. */
export function securityGroupHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'security-group'>, RefOf<'security-group'>> {
  const list = async (request: { Filters?: Filter[]; GroupIds?: string[] }, signal: AbortSignal) => {
    const pages = paginateDescribeSecurityGroups({ client: ec2 }, request, { abortSignal: signal });
    return (await undefinedIfNotFound(collectPages(pages, (page) => page.SecurityGroups))) ?? [];
  };
  return {
    ...tagLookupMethods({
      list: (Filters, signal) => list({ Filters }, signal),
      name: ({ vpcId, groupName }) => [
        { Name: 'vpc-id', Values: [vpcId] },
        { Name: 'group-name', Values: [groupName] },
      ],
      refOf: ({ GroupId }) => ({ id: requireAwsResponseField(GroupId, 'GroupId') }),
      compare: (group, plan: PlanOf<'security-group'>) => ({
        VPC: [group.VpcId, plan.vpcId],
        name: [group.GroupName, plan.groupName],
        description: [group.Description, plan.description],
      }),
    }),

    async create(plan, { tags, signal }) {
      const command = new CreateSecurityGroupCommand({
        VpcId: plan.vpcId,
        GroupName: plan.groupName,
        Description: plan.description,
        TagSpecifications: tagSpecificationsFor(tags, 'security-group'),
      });
      const { GroupId } = await ec2.send(command, { abortSignal: signal });
      return { id: requireAwsResponseField(GroupId, 'GroupId') };
    },

    /** Revokes the allow-all egress rule that EC2 adds to a new group, so only the planned rules apply. */
    async complete(ref, _plan, { signal }) {
      const [group] = await list({ GroupIds: [ref.id] }, signal);
      // If the group is not visible yet, revoke anyway; otherwise the rule would remain.
      const isDefault = group === undefined || securityGroupRulesOf(group).some(isDefaultEgress);
      if (isDefault) await ignoreNotFound(revokeRules(ec2, ref.id, [DEFAULT_EGRESS], signal));
      return ref;
    },

    /** Revokes the rules first, because two groups that reference each other cannot be deleted in any order. */
    async remove(ref, _plan, { signal }) {
      const [group] = await list({ GroupIds: [ref.id] }, signal);
      if (group) await ignoreNotFound(revokeRules(ec2, ref.id, securityGroupRulesOf(group), signal));
      await deleteOrReportBlockers(ec2, { name: 'group-id', id: ref.id }, signal, () =>
        ignoreNotFound(
          ec2.send(new DeleteSecurityGroupCommand({ GroupId: ref.id }), { abortSignal: signal }),
        ),
      );
    },
  };
}

/** True for the allow-all egress rule that EC2 adds. Unlike zonewright's rules, it has no description. */
const isDefaultEgress = (rule: ReturnType<typeof securityGroupRulesOf>[number]): boolean =>
  rule.direction === 'egress' &&
  rule.protocol === DEFAULT_EGRESS.protocol &&
  rule.description === undefined &&
  'cidr' in rule.peer &&
  rule.peer.cidr === '0.0.0.0/0';

type Plan = PlanOf<'security-group-rules'>;

/** Handler for all rules of one security group. If the group has an unplanned rule, its rules count as not ours. */
export function securityGroupRulesHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, RefOf<'security-group-rules'>> {
  const currentRules = async (groupId: string, signal: AbortSignal): Promise<SecurityGroupRule[]> => {
    const command = new DescribeSecurityGroupsCommand({ GroupIds: [groupId] });
    const group = (await undefinedIfNotFound(ec2.send(command, { abortSignal: signal })))
      ?.SecurityGroups?.[0];
    return group ? securityGroupRulesOf(group).filter((rule) => !isCloudControllerRule(group, rule)) : [];
  };
  const authorizeMissing = async (plan: Plan, signal: AbortSignal) => {
    const existing = new Set((await currentRules(plan.groupId, signal)).map(securityGroupRuleKey));
    const missing = plannedRules(plan).filter((rule) => !existing.has(securityGroupRuleKey(rule)));
    await authorizeRules(ec2, plan.groupId, missing, signal);
    return { id: plan.groupId };
  };
  return {
    async describe(plan, { signal }) {
      const rules = await currentRules(plan.groupId, signal);
      if (rules.length === 0) return [];
      const planned = new Set(plannedRules(plan).map(securityGroupRuleKey));
      const unplanned = rules.map(securityGroupRuleKey).filter((key) => !planned.has(key));
      const mismatch = unplanned.map((key) => `security group rule "${key}" is not planned`);
      const existing = new Set(rules.map(securityGroupRuleKey));
      const lacks = [...planned].filter((key) => !existing.has(key)).map((key) => `rule "${key}"`);
      return [
        {
          ref: { id: plan.groupId },
          owned: mismatch.length === 0,
          attempt: 0,
          mismatch,
          ...missingComponentsField(lacks),
        },
      ];
    },

    async create(plan, { signal }) {
      await authorizeRules(ec2, plan.groupId, plannedRules(plan), signal);
      return { id: plan.groupId };
    },

    /** Adds any missing rules. Ingress and egress take separate calls, so a crash can leave one direction missing. */
    complete: (_ref, plan, { signal }) => authorizeMissing(plan, signal),

    /** Adds new rules before revoking old ones, so a peer whose rule is rewritten never loses access. */
    async amend(ref, plan, former, { signal }) {
      await authorizeMissing(plan, signal);
      const obsolete = new Set(former.flatMap(plannedRules).map(securityGroupRuleKey));
      for (const rule of plannedRules(plan)) obsolete.delete(securityGroupRuleKey(rule));
      const rules = (await currentRules(ref.id, signal)).filter((rule) =>
        obsolete.has(securityGroupRuleKey(rule)),
      );
      await ignoreNotFound(revokeRules(ec2, ref.id, rules, signal));
      return ref;
    },

    async remove(ref, plan, { signal }) {
      const planned = plan && new Set(plannedRules(plan).map(securityGroupRuleKey));
      const rules = (await currentRules(ref.id, signal)).filter(
        (rule) => planned?.has(securityGroupRuleKey(rule)) ?? true,
      );
      await ignoreNotFound(revokeRules(ec2, ref.id, rules, signal));
    },

    leftovers: 'with its parent',
  };
}

const plannedRules = (plan: Plan): SecurityGroupRule[] => [
  ...plan.ingress.map((rule) => ({ ...rule, direction: 'ingress' as const })),
  ...plan.egress.map((rule) => ({ ...rule, direction: 'egress' as const })),
];

/** Recognizes the rules that the Kubernetes cloud controller adds for load balancers to a cluster-tagged group. */
const isCloudControllerRule = (
  { Tags = [] }: SecurityGroup,
  { description = '' }: SecurityGroupRule,
): boolean =>
  description.startsWith('kubernetes.io/rule/nlb/') &&
  Tags.some(({ Key }) => Key?.startsWith(clusterTag('')));
