import { HOST_RELAY_ADDRESS } from '../../machines/host-relay.ts';
import { LOG_INGEST_PORT } from '../../machines/logs.ts';
import { MONITORED_PORTS } from '../../machines/monitoring.ts';
import { MACHINE_ROLES, type MachineRole } from '../../pki/facts.ts';
import { output, type PlannedStep } from '../../plan.ts';
import { isEqualJson } from '../../hash.ts';
import {
  API_PORT as API,
  externalApiServerIngressRules,
  loadBalancedRoles,
  balancerSecurityGroupRules,
} from './load-balancer-steps.ts';
import type { MachineSettings } from '../layout/machine-config.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import { vpcIdOf } from './network-steps.ts';
import {
  allTrafficRule,
  securityGroupPeer,
  securityGroupRulesForDns,
  securityGroupRulesStep,
  securityGroupStep,
  tcpRule,
  udpRule,
  ANY_IPV4_PEER,
  type SecurityGroupOwner,
  type SecurityGroupPeer,
  type PlannedSecurityGroupRule,
  type SecurityGroupRuleSet,
} from './rules.ts';
import { portRangeOf, protocolOf, type EgressRule } from '../spec/outside-networks.ts';

const ETCD_CLIENT = 2379;
const ETCD_PEER = 2380;
const DISCOVERY_CLIENT = 2389;
const DISCOVERY_PEER = 2390;
const KUBELET = 10_250;
const SSH = 22;

/**
 * A security group with its rules for each machine role and load balancer.
 *
 * @param former the settings of borders that have yet to be replaced, whose egress ports stay open
 */
export const securityGroupSteps = (
  layout: ZoneLayout,
  former: readonly MachineSettings[] = [],
): PlannedStep[] => [
  ...MACHINE_ROLES.flatMap((role) =>
    groupSteps(layout, role, withEgressRules(layout, role, withHosts(layout, RULES[role](layout, former)))),
  ),
  ...loadBalancedRoles(layout).flatMap((role) =>
    groupSteps(layout, `${role}-balancer`, balancerSecurityGroupRules(layout, role)),
  ),
];

const RULES: Readonly<
  Record<MachineRole, (layout: ZoneLayout, former: readonly MachineSettings[]) => SecurityGroupRuleSet>
> = {
  border: borderRules,
  director: directorRules,
  worker: workerRules,
};

const pods = ({ addresses }: ZoneLayout): SecurityGroupPeer => ({ cidr: addresses.podCidr });
const allowsSsh = ({ spec }: ZoneLayout): boolean => spec.border.sshFrom.length > 0;

/**
 * Egress that every machine needs: HTTPS and HTTP for the zone store and AWS APIs, and NTP. Security groups do not
 * filter the VPC's resolver: https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html
 */
const COMMON: readonly PlannedSecurityGroupRule[] = [
  tcpRule(443, ANY_IPV4_PEER, 'AWS and downloads'),
  tcpRule(80, ANY_IPV4_PEER, 'AWS and downloads without TLS'),
  udpRule(123, ANY_IPV4_PEER, 'time'),
];

function borderRules(layout: ZoneLayout, former: readonly MachineSettings[]): SecurityGroupRuleSet {
  const { spec, facts } = layout;
  return {
    ingress: [
      ...[...new Set(facts.drill ? [] : spec.border.publicPorts)].map((port) =>
        tcpRule(port, ANY_IPV4_PEER, 'public'),
      ),
      ...[...new Set(spec.border.sshFrom)].map((cidr) => tcpRule(SSH, { cidr }, 'ssh')),
      ...(['director', 'worker'] as const).flatMap((role) =>
        securityGroupRulesForDns(securityGroupPeer(role)),
      ),
      ...securityGroupRulesForDns(pods(layout)),
      ...(spec.hosts
        ? [tcpRule(HOST_RELAY_ADDRESS.port, { cidr: spec.hosts.cidr }, 'zone store, for hosts')]
        : []),
      ...MACHINE_ROLES.flatMap((role) => logs(layout, securityGroupPeer(role))),
    ],
    egress: [
      ...COMMON,
      ...customPortEgress([...former, { spec, temporal: facts.temporal }]),
      tcpRule(API, securityGroupPeer('director'), 'API server'),
      tcpRule(ETCD_CLIENT, securityGroupPeer('director'), 'health of etcd'),
      tcpRule(DISCOVERY_CLIENT, securityGroupPeer('director'), 'discovery'),
      tcpRule(KUBELET, securityGroupPeer('worker'), 'kubelet'),
      tcpRule(10_256, securityGroupPeer('worker'), 'health of kube-proxy'),
      allTrafficRule(pods(layout), 'pods'),
      ...(['director', 'worker'] as const).flatMap((role) =>
        monitored(layout, role, securityGroupPeer(role)),
      ),
      ...logs(layout, securityGroupPeer('border')),
      ...(allowsSsh(layout)
        ? (['director', 'worker'] as const).map((role) => tcpRule(SSH, securityGroupPeer(role), 'ssh'))
        : []),
    ],
  };
}

/**
 * Egress from a border to the OpenID provider, the ACME server and Temporal, if they use ports other than 80 and 443.
 */
function customPortEgress(all: readonly MachineSettings[]): PlannedSecurityGroupRule[] {
  const asked = new Map(
    all.flatMap(({ spec, temporal }): [number, string][] => [
      [portOf(spec.signIn?.issuer), 'who people are'],
      [portOf(spec.https?.directory), 'certificates'],
      // The border's Temporal worker polls this port.
      [Number(temporal.address.split(':').at(-1)), 'Temporal'],
    ]),
  );
  return [...asked].flatMap(([port, what]) =>
    [80, 443].includes(port) ? [] : [tcpRule(port, ANY_IPV4_PEER, what)],
  );
}

const portOf = (url: string | undefined): number => Number(url && new URL(url).port) || 443;

/** Lets the API server fetch the keys of an OpenID provider that uses another port than 443. */
function openIdProviderEgress({ spec: { signIn } }: ZoneLayout): PlannedSecurityGroupRule[] {
  const port = portOf(signIn?.apiServer && signIn.issuer);
  return [80, 443].includes(port) ? [] : [tcpRule(port, ANY_IPV4_PEER, 'OpenID provider')];
}

/** A pod on the host network listens on its node's address. `COMMON` already allows port 443. */
export const HOST_NETWORK_WEBHOOKS: PlannedSecurityGroupRule = {
  ...tcpRule(1024, securityGroupPeer('worker'), 'webhooks on the host network'),
  toPort: 65_535,
};

function directorRules(layout: ZoneLayout): SecurityGroupRuleSet {
  const members = [
    tcpRule(ETCD_CLIENT, securityGroupPeer('director'), 'etcd clients'),
    tcpRule(ETCD_PEER, securityGroupPeer('director'), 'etcd peers'),
    tcpRule(DISCOVERY_CLIENT, securityGroupPeer('director'), 'discovery'),
    tcpRule(DISCOVERY_PEER, securityGroupPeer('director'), 'discovery peers'),
    tcpRule(API, securityGroupPeer('director'), 'API server'),
  ];
  return {
    ingress: [
      ...members,
      tcpRule(API, securityGroupPeer('border'), 'API server'),
      tcpRule(API, securityGroupPeer('worker'), 'API server'),
      ...externalApiServerIngressRules(layout),
      // Pod traffic keeps its source address, which belongs to no security group.
      tcpRule(API, pods(layout), 'API server, from pods'),
      tcpRule(ETCD_CLIENT, securityGroupPeer('border'), 'health of etcd'),
      tcpRule(DISCOVERY_CLIENT, securityGroupPeer('border'), 'discovery: services'),
      tcpRule(DISCOVERY_CLIENT, securityGroupPeer('worker'), 'discovery: presence'),
      tcpRule(DISCOVERY_CLIENT, pods(layout), 'discovery: locks of services'),
      ...(allowsSsh(layout) ? [tcpRule(SSH, securityGroupPeer('border'), 'ssh')] : []),
      ...monitored(layout, 'director', securityGroupPeer('border')),
    ],
    egress: [
      ...COMMON,
      ...openIdProviderEgress(layout),
      ...members,
      ...securityGroupRulesForDns(securityGroupPeer('border')),
      ...logs(layout, securityGroupPeer('border')),
      tcpRule(KUBELET, securityGroupPeer('worker'), 'kubelet: exec and logs'),
      allTrafficRule(pods(layout), 'pods: webhooks and aggregated APIs'),
      HOST_NETWORK_WEBHOOKS,
    ],
  };
}

function workerRules(layout: ZoneLayout): SecurityGroupRuleSet {
  return {
    ingress: [
      tcpRule(KUBELET, securityGroupPeer('director'), 'kubelet: exec and logs'),
      allTrafficRule(securityGroupPeer('director'), 'pods, from API servers'),
      // Allow all ports, because a rule cannot tell traffic for pods from traffic for their node. This covers kubelet
      // and SSH.
      allTrafficRule(securityGroupPeer('border'), 'pods, from the router'),
      allTrafficRule(securityGroupPeer('worker'), 'pods, from nodes'),
      allTrafficRule(pods(layout), 'pods, from pods'),
    ],
    egress: [
      ...COMMON,
      ...securityGroupRulesForDns(securityGroupPeer('border')),
      ...logs(layout, securityGroupPeer('border')),
      tcpRule(API, securityGroupPeer('director'), 'API server'),
      tcpRule(DISCOVERY_CLIENT, securityGroupPeer('director'), 'discovery'),
      allTrafficRule(securityGroupPeer('worker'), 'nodes'),
      allTrafficRule(pods(layout), 'pods'),
    ],
  };
}

/** Adds `network.egress` for worker nodes, whose address the traffic of pods has when it leaves the zone. */
function withEgressRules(
  { spec }: ZoneLayout,
  role: MachineRole,
  rules: SecurityGroupRuleSet,
): SecurityGroupRuleSet {
  if (role !== 'worker') return rules;
  return { ...rules, egress: withTrafficRules(rules.egress, spec.network.egress ?? [], 'network.egress') };
}

/** Adds rules of the zone file to planned ones, without duplicates. */
export function withTrafficRules(
  planned: readonly PlannedSecurityGroupRule[],
  more: readonly EgressRule[],
  description: string,
): PlannedSecurityGroupRule[] {
  const all = [...planned];
  for (const rule of more.map((one) => plannedTrafficRule(one, description)))
    if (!hasRule(all, rule)) all.push(rule);
  return all;
}

function plannedTrafficRule(rule: EgressRule, description: string): PlannedSecurityGroupRule {
  const all = allTrafficRule({ cidr: rule.cidr }, description);
  const protocol = protocolOf(rule);
  const [fromPort, toPort] = portRangeOf(rule.port);
  return protocol === 'all' ? all : { ...all, protocol, fromPort, toPort };
}

/** EC2 rejects a duplicate rule even if its description differs. */
const hasRule = (rules: readonly PlannedSecurityGroupRule[], rule: PlannedSecurityGroupRule): boolean =>
  rules.some((one) => isEqualJson({ ...one, description: rule.description }, rule));

/** Plans one security group. Its rules are a separate step, because the groups' rules refer to each other. */
function groupSteps(
  { spec, domain }: ZoneLayout,
  role: SecurityGroupOwner,
  rules: SecurityGroupRuleSet,
): PlannedStep[] {
  const name = `${domain}-${role}`;
  return [
    {
      step: securityGroupStep(role),
      kind: 'security-group',
      name,
      role,
      summary: `creating security group ${role}`,
      plan: {
        vpcId: vpcIdOf(spec),
        groupName: name,
        description: `Machines of role ${role} of ${domain}`,
      },
    },
    {
      step: securityGroupRulesStep(role),
      kind: 'security-group-rules',
      name,
      role,
      summary: `setting the rules of security group ${role}`,
      plan: { groupId: output(securityGroupStep(role)), ...rules },
    },
  ];
}

/**
 * Hosts outside EC2 belong to no security group. This repeats each rule for worker nodes with the CIDR block of the hosts,
 * and each rule for directors with the address of the genesis host.
 */
function withHosts(
  { spec: { hosts }, facts: { genesis } }: ZoneLayout,
  { ingress, egress }: SecurityGroupRuleSet,
): SecurityGroupRuleSet {
  const widened = (rules: readonly PlannedSecurityGroupRule[]) =>
    repeatedFor(repeatedFor(rules, 'worker', hosts?.cidr), 'director', genesis && `${genesis.address}/32`);
  return { ingress: widened(ingress), egress: widened(egress) };
}

function repeatedFor(
  rules: readonly PlannedSecurityGroupRule[],
  role: MachineRole,
  cidr: string | undefined,
): readonly PlannedSecurityGroupRule[] {
  if (cidr === undefined) return rules;
  return [
    ...rules,
    ...rules
      .filter(({ peer }) => isEqualJson(peer, securityGroupPeer(role)))
      .map((rule) => ({ ...rule, peer: { cidr } }))
      .filter((rule) => !hasRule(rules, rule)),
  ];
}

/** Returns the rules that let Prometheus on the border scrape machines of a role. Empty if monitoring is off. */
const monitored = (
  { spec }: ZoneLayout,
  role: 'director' | 'worker',
  peer: SecurityGroupPeer,
): PlannedSecurityGroupRule[] => {
  if (spec.monitoring !== true) return [];
  const { machine, etcd, discovery } = MONITORED_PORTS;
  const ports = role === 'director' ? [machine, etcd, discovery] : [machine];
  return ports.map((port) => tcpRule(port, peer, 'metrics'));
};

/** Returns the rule for the port on which the border receives logs. Empty if monitoring is off. */
const logs = ({ spec }: ZoneLayout, peer: SecurityGroupPeer): PlannedSecurityGroupRule[] =>
  spec.monitoring === true ? [tcpRule(LOG_INGEST_PORT, peer, 'journals')] : [];
