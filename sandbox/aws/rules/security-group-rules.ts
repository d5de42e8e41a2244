/**
 * Returns every rule that an Authorize call added or a Revoke call removed. The emulator returns only the last added
 * rule and no removed rules.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AuthorizeSecurityGroupIngress.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_RevokeSecurityGroupEgress.html
 */
import type { AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';

const SHARED_FIELDS = [
  'securityGroupRuleId',
  'groupId',
  'isEgress',
  'ipProtocol',
  'fromPort',
  'toPort',
  'cidrIpv4',
  'cidrIpv6',
  'prefixListId',
  'description',
];

export function securityGroupEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  const rulesOf = async (groupId: string): Promise<XmlObject[]> => {
    const ofGroup = { 'Filter.1.Name': 'group-id', 'Filter.1.Value.1': groupId };
    return xmlItems(await world.emulator.ec2('DescribeSecurityGroupRules', ofGroup), 'securityGroupRuleSet');
  };
  return {
    name: 'security-group-rules',
    actions: ['Authorize', 'Revoke'].flatMap((verb) =>
      ['Ingress', 'Egress'].map((direction) => `ec2:${verb}SecurityGroup${direction}`),
    ),
    async apply(call, next) {
      const groupId = call.params.get('GroupId') ?? '';
      const before = await rulesOf(groupId);
      const answer = await next(call);
      const { fields } = answer.document ?? {};
      if (fields === undefined || answer.status !== 200) return answer;
      const now = await rulesOf(groupId);
      if (call.action.startsWith('Authorize'))
        fields['securityGroupRuleSet'] = { item: without(now, before) };
      else
        fields['revokedSecurityGroupRuleSet'] = { item: without(before, now).map((rule) => revoked(rule)) };
      return answer;
    },
  };
}

const idOf = (rule: XmlObject): unknown => rule['securityGroupRuleId'];

function without(rules: readonly XmlObject[], others: readonly XmlObject[]): XmlObject[] {
  const known = new Set(others.map((rule) => idOf(rule)));
  return rules.filter((rule) => !known.has(idOf(rule)));
}

/** Converts a rule to the revoked-rule format, which has `referencedGroupId` instead of `referencedGroupInfo`. */
function revoked(rule: XmlObject): XmlObject {
  const referencedGroupId = xmlText(rule, 'referencedGroupInfo', 'groupId');
  const same = Object.entries(rule).filter(([name]) => SHARED_FIELDS.includes(name));
  return { ...Object.fromEntries(same), ...(referencedGroupId === undefined ? {} : { referencedGroupId }) };
}
