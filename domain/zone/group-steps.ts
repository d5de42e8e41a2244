import { output, type PlannedStep } from '../plan.ts';
import { isSame } from '../same.ts';
import type { ZoneLayout } from './layout.ts';
import { VPC } from './network-steps.ts';
import { group, rulesStep, securityGroupStep, type Grouped, type Rule, type Rules } from './rules.ts';

/** Groups refer to each other, so their rules come after all. */
export function groupSteps({ domain }: ZoneLayout, role: Grouped, rules: Rules): PlannedStep[] {
  const name = `${domain}-${role}`;
  return [
    {
      ...{ step: securityGroupStep(role), kind: 'security-group', name, role },
      summary: `creating security group ${role}`,
      plan: { vpcId: output(VPC), groupName: name, description: `Machines of role ${role} of ${domain}` },
    },
    {
      ...{ step: rulesStep(role), kind: 'security-group-rules', name, role },
      summary: `setting the rules of security group ${role}`,
      plan: { groupId: output(securityGroupStep(role)), ...rules },
    },
  ];
}

/** Hosts that are not EC2's are in no group: what holds for workers holds for their range. */
export function withHosts({ spec: { hosts } }: ZoneLayout, { ingress, egress }: Rules): Rules {
  if (hosts === undefined) return { ingress, egress };
  // EC2 refuses a rule twice, whatever it is said to be for.
  const isAmong = (rules: readonly Rule[], rule: Rule) =>
    rules.some((one) => isSame({ ...one, description: rule.description }, rule));
  const widened = (rules: readonly Rule[]) => [
    ...rules,
    ...rules
      .filter(({ peer }) => isSame(peer, group('worker')))
      .map((rule) => ({ ...rule, peer: { cidr: hosts.cidr } }))
      .filter((rule) => !isAmong(rules, rule)),
  ];
  return { ingress: widened(ingress), egress: widened(egress) };
}
