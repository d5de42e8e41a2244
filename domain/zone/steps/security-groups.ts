import { RELAY } from '../../machines/host-relay.ts';
import { LOGS_PORT } from '../../machines/logs.ts';
import { MONITORED_PORTS } from '../../machines/monitoring.ts';
import { ROLES, type MachineRole } from '../../pki/facts.ts';
import { output, type PlannedStep } from '../../plan.ts';
import { isEqualJson } from '../../hash.ts';
import {
  API_PORT as API,
  externalApiRules,
  loadBalancedRoles,
  balancerRules,
} from './load-balancer-steps.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import { VPC } from './network-steps.ts';
import {
  allTraffic,
  groupPeer,
  dnsRules,
  rulesStep,
  securityGroupStep,
  tcp,
  udp,
  ANYWHERE,
  type SecurityGroupOwner,
  type Peer,
  type Rule,
  type Rules,
} from './rules.ts';

const ETCD_CLIENT = 2379;
const ETCD_PEER = 2380;
const DISCOVERY_CLIENT = 2389;
const DISCOVERY_PEER = 2390;
const KUBELET = 10_250;
const SSH = 22;

/** A security group with its rules for each machine role and load balancer. */
export const securityGroupSteps = (layout: ZoneLayout): PlannedStep[] => [
  ...ROLES.flatMap((role) => groupSteps(layout, role, withHosts(layout, RULES[role](layout)))),
  ...loadBalancedRoles(layout).flatMap((role) =>
    groupSteps(layout, `${role}-balancer`, balancerRules(layout, role)),
  ),
];

const RULES: Readonly<Record<MachineRole, (layout: ZoneLayout) => Rules>> = {
  border: borderRules,
  director: directorRules,
  worker: workerRules,
};

const pods = ({ addresses }: ZoneLayout): Peer => ({ cidr: addresses.podCidr });
const allowsSsh = ({ spec }: ZoneLayout): boolean => spec.border.sshFrom.length > 0;

/**
 * Egress that every machine needs: HTTPS and HTTP for the zone store and AWS APIs, and NTP. Security groups do not
 * filter the VPC's resolver: https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html
 */
const COMMON: readonly Rule[] = [
  tcp(443, ANYWHERE, 'AWS and downloads'),
  tcp(80, ANYWHERE, 'AWS and downloads without TLS'),
  udp(123, ANYWHERE, 'time'),
];

function borderRules(layout: ZoneLayout): Rules {
  const { spec } = layout;
  return {
    ingress: [
      ...[...new Set(spec.border.publicPorts)].map((port) => tcp(port, ANYWHERE, 'public')),
      ...[...new Set(spec.border.sshFrom)].map((cidr) => tcp(SSH, { cidr }, 'ssh')),
      ...(['director', 'worker'] as const).flatMap((role) => dnsRules(groupPeer(role))),
      ...dnsRules(pods(layout)),
      ...(spec.hosts ? [tcp(RELAY.port, { cidr: spec.hosts.cidr }, 'zone store, for hosts')] : []),
      ...ROLES.flatMap((role) => logs(layout, groupPeer(role))),
    ],
    egress: [
      ...COMMON,
      ...customPortEgress(layout),
      tcp(API, groupPeer('director'), 'API server'),
      tcp(ETCD_CLIENT, groupPeer('director'), 'health of etcd'),
      tcp(DISCOVERY_CLIENT, groupPeer('director'), 'discovery'),
      tcp(KUBELET, groupPeer('worker'), 'kubelet'),
      tcp(10_256, groupPeer('worker'), 'health of kube-proxy'),
      allTraffic(pods(layout), 'pods'),
      ...(['director', 'worker'] as const).flatMap((role) => monitored(layout, role, groupPeer(role))),
      ...logs(layout, groupPeer('border')),
      ...(allowsSsh(layout)
        ? (['director', 'worker'] as const).map((role) => tcp(SSH, groupPeer(role), 'ssh'))
        : []),
    ],
  };
}

/**
 * Egress from a border to the OpenID provider, the ACME server and Temporal, if they use ports other than 80 and 443.
 */
function customPortEgress({ spec, facts }: ZoneLayout): Rule[] {
  const portOf = (url: string | undefined): number => Number(url && new URL(url).port) || 443;
  const asked = new Map([
    [portOf(spec.signIn?.issuer), 'who people are'],
    [portOf(spec.https?.directory), 'certificates'],
    // The border's Temporal worker polls this port.
    [Number(facts.temporal.address.split(':').at(-1)), 'Temporal'],
  ]);
  return [...asked].flatMap(([port, what]) => ([80, 443].includes(port) ? [] : [tcp(port, ANYWHERE, what)]));
}

function directorRules(layout: ZoneLayout): Rules {
  const members = [
    tcp(ETCD_CLIENT, groupPeer('director'), 'etcd clients'),
    tcp(ETCD_PEER, groupPeer('director'), 'etcd peers'),
    tcp(DISCOVERY_CLIENT, groupPeer('director'), 'discovery'),
    tcp(DISCOVERY_PEER, groupPeer('director'), 'discovery peers'),
    tcp(API, groupPeer('director'), 'API server'),
  ];
  return {
    ingress: [
      ...members,
      tcp(API, groupPeer('border'), 'API server'),
      tcp(API, groupPeer('worker'), 'API server'),
      ...externalApiRules(layout),
      // Pod traffic keeps its source address, which belongs to no security group.
      tcp(API, pods(layout), 'API server, from pods'),
      tcp(ETCD_CLIENT, groupPeer('border'), 'health of etcd'),
      tcp(DISCOVERY_CLIENT, groupPeer('border'), 'discovery: services'),
      tcp(DISCOVERY_CLIENT, groupPeer('worker'), 'discovery: presence'),
      tcp(DISCOVERY_CLIENT, pods(layout), 'discovery: locks of services'),
      ...(allowsSsh(layout) ? [tcp(SSH, groupPeer('border'), 'ssh')] : []),
      ...monitored(layout, 'director', groupPeer('border')),
    ],
    egress: [
      ...COMMON,
      ...members,
      ...dnsRules(groupPeer('border')),
      ...logs(layout, groupPeer('border')),
      tcp(KUBELET, groupPeer('worker'), 'kubelet: exec and logs'),
      allTraffic(pods(layout), 'pods: webhooks and aggregated APIs'),
    ],
  };
}

function workerRules(layout: ZoneLayout): Rules {
  return {
    ingress: [
      tcp(KUBELET, groupPeer('director'), 'kubelet: exec and logs'),
      allTraffic(groupPeer('director'), 'pods, from API servers'),
      // Allow all ports, because a rule cannot tell traffic for pods from traffic for their node. This covers kubelet
      // and SSH.
      allTraffic(groupPeer('border'), 'pods, from the router'),
      allTraffic(groupPeer('worker'), 'pods, from nodes'),
      allTraffic(pods(layout), 'pods, from pods'),
    ],
    egress: [
      ...COMMON,
      ...dnsRules(groupPeer('border')),
      ...logs(layout, groupPeer('border')),
      tcp(API, groupPeer('director'), 'API server'),
      tcp(DISCOVERY_CLIENT, groupPeer('director'), 'discovery'),
      allTraffic(groupPeer('worker'), 'nodes'),
      allTraffic(pods(layout), 'pods'),
    ],
  };
}

/** Plans one security group. Its rules are a separate step, because the groups' rules refer to each other. */
function groupSteps({ domain }: ZoneLayout, role: SecurityGroupOwner, rules: Rules): PlannedStep[] {
  const name = `${domain}-${role}`;
  return [
    {
      step: securityGroupStep(role),
      kind: 'security-group',
      name,
      role,
      summary: `creating security group ${role}`,
      plan: { vpcId: output(VPC), groupName: name, description: `Machines of role ${role} of ${domain}` },
    },
    {
      step: rulesStep(role),
      kind: 'security-group-rules',
      name,
      role,
      summary: `setting the rules of security group ${role}`,
      plan: { groupId: output(securityGroupStep(role)), ...rules },
    },
  ];
}

/** Repeats each rule for worker nodes with the CIDR block of hosts outside EC2, which belong to no security group. */
function withHosts({ spec: { hosts } }: ZoneLayout, { ingress, egress }: Rules): Rules {
  if (hosts === undefined) return { ingress, egress };
  // EC2 rejects a duplicate rule even if its description differs.
  const isAmong = (rules: readonly Rule[], rule: Rule) =>
    rules.some((one) => isEqualJson({ ...one, description: rule.description }, rule));
  const widened = (rules: readonly Rule[]) => [
    ...rules,
    ...rules
      .filter(({ peer }) => isEqualJson(peer, groupPeer('worker')))
      .map((rule) => ({ ...rule, peer: { cidr: hosts.cidr } }))
      .filter((rule) => !isAmong(rules, rule)),
  ];
  return { ingress: widened(ingress), egress: widened(egress) };
}

/** Returns the rules that let Prometheus on the border scrape machines of a role. Empty if monitoring is off. */
const monitored = ({ spec }: ZoneLayout, role: 'director' | 'worker', peer: Peer): Rule[] => {
  if (spec.monitoring !== true) return [];
  const { machine, etcd, discovery } = MONITORED_PORTS;
  const ports = role === 'director' ? [machine, etcd, discovery] : [machine];
  return ports.map((port) => tcp(port, peer, 'metrics'));
};

/** Returns the rule for the port on which the border receives logs. Empty if monitoring is off. */
const logs = ({ spec }: ZoneLayout, peer: Peer): Rule[] =>
  spec.monitoring === true ? [tcp(LOGS_PORT, peer, 'journals')] : [];
