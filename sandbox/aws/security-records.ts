/** Reads the emulator's records of security groups and network ACLs. Pure. */
import type { SecurityGroupModel, SecurityRuleModel, SubnetModel } from '../network/model.ts';
import { itemsOf, need } from './xml.ts';
import { textOf } from './xml.ts';
import type { XmlObject } from './xml.ts';

export function securityGroupModel(group: XmlObject): SecurityGroupModel {
  const rules = (name: string): SecurityRuleModel[] =>
    itemsOf(group, name).flatMap((each) => ruleModels(each));
  const [ingress, egress] = [rules('ipPermissions'), rules('ipPermissionsEgress')];
  return { id: need(group, 'groupId'), vpcId: need(group, 'vpcId'), ingress, egress };
}

const PROTOCOLS: Readonly<Record<string, SecurityRuleModel['protocol']>> = {
  ...{ tcp: 'tcp', '6': 'tcp', udp: 'udp', '17': 'udp', icmp: 'icmp', '1': 'icmp', '-1': '-1', all: '-1' },
};

function ruleModels(permission: XmlObject): SecurityRuleModel[] {
  const protocol = PROTOCOLS[need(permission, 'ipProtocol')];
  if (protocol === undefined) return [];
  const peers: Array<SecurityRuleModel['peer']> = [
    ...itemsOf(permission, 'ipRanges').map((range) => ({ cidr: need(range, 'cidrIp') })),
    ...itemsOf(permission, 'groups').map((group) => ({ securityGroupId: need(group, 'groupId') })),
  ];
  const [from, to] = [textOf(permission, 'fromPort'), textOf(permission, 'toPort')];
  const ports = {
    ...(from === undefined || protocol === '-1' ? {} : { fromPort: Number(from) }),
    ...(to === undefined || protocol === '-1' ? {} : { toPort: Number(to) }),
  };
  return peers.map((peer) => ({ protocol, ...ports, peer }));
}

/** What a subnet has of the network ACL that somebody has given it. */
export function aclOf(subnetId: string, acls: readonly XmlObject[]): Pick<SubnetModel, 'acl'> {
  const own = acls.find((acl) => itemsOf(acl, 'associationSet').some((one) => one['subnetId'] === subnetId));
  if (own === undefined || own['default'] === 'true') return {};
  const entries = itemsOf(own, 'entrySet').toSorted(
    (a, b) => Number(a['ruleNumber']) - Number(b['ruleNumber']),
  );
  const acl = entries.map((entry) => {
    const [from, to] = [textOf(entry, 'portRange', 'from'), textOf(entry, 'portRange', 'to')];
    return {
      ...{ egress: entry['egress'] === 'true', allows: entry['ruleAction'] === 'allow' },
      ...{ cidr: need(entry, 'cidrBlock'), protocol: need(entry, 'protocol') },
      ...(to === undefined ? {} : { ports: `${from ?? 0}-${to}` }),
    };
  });
  return { acl };
}
