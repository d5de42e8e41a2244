/** The groups of `network.securityGroups`, which pools add to their nodes. */
import { output, type PlannedStep } from '../../plan.ts';
import type { PoolSettings } from '../../resources/instance-pool-settings.ts';
import { poolSecurityGroupName } from '../layout/pool-settings.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { vpcIdOf } from './network-steps.ts';
import { withTrafficRules } from './security-groups.ts';

const STEP_ID_START = 'network/pool-';
const groupStep = (key: string): string => `${STEP_ID_START}group-${key}`;
const rulesStep = (key: string): string => `${STEP_ID_START}rules-${key}`;

export const isPoolSecurityGroupStep = (step: string): boolean => step.startsWith(STEP_ID_START);

const keysOf = (spec: ZoneSpec, { securityGroupNames = [] }: PoolSettings): string[] =>
  securityGroupNames.map((name) => name.slice(poolSecurityGroupName(spec, '').length));

/** The possible step ids of a node's security groups. A group without rules has no rules step. */
export const poolSecurityGroupStepIds = (spec: ZoneSpec, node: PoolSettings): string[] =>
  keysOf(spec, node).flatMap((key) => [groupStep(key), rulesStep(key)]);

/** The steps that must finish before a node is launched. */
export const poolSecurityGroupsNeededBy = (spec: ZoneSpec, node: PoolSettings): string[] =>
  poolSecurityGroupStepIds(spec, node).filter((id) =>
    poolSecurityGroupSteps(spec).some(({ step }) => step === id),
  );

export const poolSecurityGroupSteps = (spec: ZoneSpec): PlannedStep[] =>
  Object.keys(spec.network.securityGroups ?? {})
    .toSorted()
    .flatMap((key) => stepsOfGroup(spec, key));

function stepsOfGroup(spec: ZoneSpec, key: string): PlannedStep[] {
  const { ingress = [], egress = [] } = spec.network.securityGroups?.[key] ?? {};
  // Not the role `worker`: the cloud controller requires that only one group of an instance has the cluster's tag.
  const common = { name: poolSecurityGroupName(spec, key), role: `${key}-member` };
  const group: PlannedStep = {
    ...common,
    step: groupStep(key),
    kind: 'security-group',
    summary: `creating security group ${key}`,
    plan: {
      vpcId: vpcIdOf(spec),
      groupName: common.name,
      description: `Pools with security group ${key}`,
    },
  };
  const rules: PlannedStep = {
    ...common,
    step: rulesStep(key),
    kind: 'security-group-rules',
    summary: `setting the rules of security group ${key}`,
    plan: {
      groupId: output(group.step),
      ingress: withTrafficRules([], ingress, key),
      egress: withTrafficRules([], egress, key),
    },
  };
  return ingress.length + egress.length === 0 ? [group] : [group, rules];
}
