/**
 * Renders the nftables rules with which one worker node enforces NetworkPolicies for its own pods:
 * https://kubernetes.io/docs/concepts/services-networking/network-policies/
 *
 * A connection must pass the `egress` chain on the node of its client, and the `ingress` chain on the node of its
 * server. Both run after kube-proxy has replaced a Service's address with that of a pod. Traffic between two pods of a
 * node passes them too, because `br_netfilter` sends bridged packets through the forward hook. Connections from a node
 * to its own pods, such as kubelet probes, use the output hook and so are never filtered.
 */
import { cidrContains, cidrSize, formatCidr, parseAddress, parseCidr } from '../network/cidr.ts';
import {
  selectorMatches,
  type NetworkPolicy,
  type PolicyNamespace,
  type PolicyPeer,
  type PolicyPod,
  type PolicyPort,
} from './objects.ts';
import { zoneTrafficPolicies } from './zone-traffic.ts';
import { CLUSTER_DNS_LABELS, CLUSTER_DNS_NAMESPACE, CLUSTER_DNS_PORTS } from '../zone/layout/cluster-dns.ts';

/** The bridge that connects the pods of a node. */
export const POD_BRIDGE = 'pods0';
const TABLE = 'inet zonewright_policy';
/** The longest comment that nftables accepts. */
const MAX_COMMENT_LENGTH = 127;

export interface PolicyNode {
  readonly podCidr: string;
  /** The address ranges of the zone's machines. */
  readonly machineCidrs: readonly string[];
}

export interface PolicyObjects {
  readonly policies: readonly NetworkPolicy[];
  readonly pods: readonly PolicyPod[];
  readonly namespaces: readonly PolicyNamespace[];
}

type Direction = 'ingress' | 'egress';
type Pod = PolicyPod & { readonly address: string };

/** The address fields of a packet that name the node's own pod and the other end. */
const FIELDS = {
  ingress: { own: 'ip daddr', peer: 'ip saddr' },
  egress: { own: 'ip saddr', peer: 'ip daddr' },
} as const;

interface Cluster {
  /** All pods that have an address of their own. */
  readonly pods: readonly Pod[];
  /** Those of them that run on this node. */
  readonly local: readonly Pod[];
  readonly namespaces: readonly PolicyNamespace[];
}

/** Returns a script for `nft -f` that replaces the node's rules in one transaction. Without policies there are none. */
export function renderPolicyRuleset(node: PolicyNode, { policies, pods, namespaces }: PolicyObjects): string {
  // The table is declared first, so that it can be deleted whether it exists or not.
  const clear = `table ${TABLE}\ndelete table ${TABLE}\n`;
  if (policies.length === 0) return clear;
  const range = parseCidr(node.podCidr);
  const running = pods.filter((pod): pod is Pod => pod.address !== undefined);
  const local = running.filter(({ address }) =>
    cidrContains(range, { first: parseAddress(address), prefix: 32 }),
  );
  const cluster = { pods: running, local, namespaces };
  const chains = [
    chain('egress', directionRules('egress', node, policies, cluster)),
    chain('ingress', directionRules('ingress', node, policies, cluster)),
    baseChain('from_pods', 'forward', -2, [
      ...foreignSourceRules(node),
      `ip saddr ${node.podCidr} goto egress`,
    ]),
    baseChain('to_pods', 'forward', -1, [`ip daddr ${node.podCidr} goto ingress`]),
    baseChain('to_node', 'input', -1, [...foreignSourceRules(node), `iifname "${POD_BRIDGE}" goto egress`]),
  ];
  return `${clear}table ${TABLE} {\n${chains.join('')}}\n`;
}

const chain = (name: string, rules: readonly string[]): string =>
  `  chain ${name} {\n${rules.map((rule) => `    ${rule}\n`).join('')}  }\n`;

/** `accept` ends only the current base chain, so a packet that one allows still passes the next. */
const baseChain = (name: string, hook: string, priority: number, rules: readonly string[]): string =>
  chain(name, [
    `type filter hook ${hook} priority ${priority}; policy accept;`,
    'ct state established,related accept',
    ...rules,
  ]);

/** Drops what pods send from addresses that no policy can select, such as their link-local IPv6 addresses. */
const foreignSourceRules = ({ podCidr }: PolicyNode): string[] => [
  `iifname "${POD_BRIDGE}" meta nfproto ipv6 drop`,
  `iifname "${POD_BRIDGE}" ip saddr != ${podCidr} drop`,
];

/**
 * Lists what is allowed in one direction, and drops the rest. The rest includes an address whose pod is not known
 * yet, so a pod is isolated from its first packet.
 */
function directionRules(
  direction: Direction,
  node: PolicyNode,
  policies: readonly NetworkPolicy[],
  cluster: Cluster,
): string[] {
  const restricting = policies.filter((policy) => policy[direction] !== undefined);
  if (restricting.length === 0) return [];
  const isolated = new Set(restricting.flatMap((policy) => addressesOf(selectedBy(policy, cluster))));
  const open = addressesOf(cluster.local).filter((address) => !isolated.has(address));
  // A pod can always reach itself, also through a Service.
  const loops = [...isolated].map((address) => `${address} . ${address}`);
  return [
    ...inSet(FIELDS[direction].own, open).map((match) => `${match} accept comment "not isolated"`),
    ...inSet('ip saddr . ip daddr', loops).map((match) => `${match} accept`),
    ...[...restricting, ...zoneTrafficPolicies(node.machineCidrs)].flatMap((policy) =>
      policyRules(direction, policy, cluster),
    ),
    'counter drop',
  ];
}

function policyRules(direction: Direction, policy: NetworkPolicy, cluster: Cluster): string[] {
  const selected = selectedBy(policy, cluster);
  const [own] = inSet(FIELDS[direction].own, addressesOf(selected));
  if (own === undefined) return [];
  const comment = `${policy.namespace}/${policy.name}`.slice(0, MAX_COMMENT_LENGTH);
  return (policy[direction] ?? []).flatMap(({ peers, ports }) =>
    peerMatches(FIELDS[direction].peer, peers, policy.namespace, cluster).flatMap(({ match, pods }) =>
      portMatches(ports, direction === 'ingress' ? selected : pods).map((port) =>
        [own, match, port, `counter accept comment "${comment}"`].filter((part) => part !== '').join(' '),
      ),
    ),
  );
}

const selectedBy = ({ namespace, podSelector }: NetworkPolicy, { local }: Cluster): Pod[] =>
  local.filter((pod) => pod.namespace === namespace && selectorMatches(podSelector, pod.labels));

interface PeerMatch {
  /** An nftables expression. Empty if every peer matches. */
  readonly match: string;
  /** The pods that may match, in which named ports are looked up. */
  readonly pods: readonly Pod[];
}

/** Returns the alternatives that match the peers of a rule. A rule without peers matches all. */
function peerMatches(
  field: string,
  peers: readonly PolicyPeer[],
  namespace: string,
  cluster: Cluster,
): PeerMatch[] {
  if (peers.length === 0) return [{ match: '', pods: cluster.pods }];
  const pods = peers.flatMap((peer) => podsOfPeer(peer, namespace, cluster));
  const blocks = peers.flatMap(({ ipBlock }) => {
    const cidr = ipBlock && ipv4Network(ipBlock.cidr);
    if (ipBlock === undefined || cidr === undefined) return [];
    const excepted = ipBlock.except.flatMap((one) => ipv4Network(one) ?? []);
    return [[`${field} ${cidr}`, ...excepted.map((one) => `${field} != ${one}`)].join(' ')];
  });
  return [
    ...inSet(field, addressesOf(pods)).map((match) => ({ match, pods })),
    ...blocks.map((match) => ({ match, pods: cluster.pods })),
  ];
}

function podsOfPeer({ podSelector, namespaceSelector }: PolicyPeer, own: string, cluster: Cluster): Pod[] {
  if (podSelector === undefined && namespaceSelector === undefined) return [];
  const namespaces = new Set(
    namespaceSelector === undefined
      ? [own]
      : cluster.namespaces
          .filter(({ labels }) => selectorMatches(namespaceSelector, labels))
          .map(({ name }) => name),
  );
  return cluster.pods.filter(
    ({ namespace, labels }) =>
      namespaces.has(namespace) && (podSelector === undefined || selectorMatches(podSelector, labels)),
  );
}

/**
 * Returns the alternatives that match the ports of a rule. A rule without ports matches all.
 *
 * @param servers the pods at the receiving end, each of which gives a named port its own number
 */
function portMatches(ports: readonly PolicyPort[], servers: readonly Pod[]): string[] {
  if (ports.length === 0) return [''];
  const asWritten = ports.flatMap(({ protocol, port, endPort }) => {
    const keyword = protocol.toLowerCase();
    if (port === undefined) return [`meta l4proto ${keyword}`];
    if (typeof port === 'number')
      return [`${keyword} dport ${endPort === undefined || endPort === port ? port : `${port}-${endPort}`}`];
    const pairs = servers.flatMap(({ address, namedPorts }) =>
      namedPorts
        .filter((named) => named.name === port && named.protocol === protocol)
        .map(({ containerPort }) => `${address} . ${containerPort}`),
    );
    return inSet(`ip daddr . ${keyword} dport`, pairs);
  });
  return [...asWritten, ...clusterDnsMatches(ports, servers)];
}

/**
 * Published policies assume that DNS pods listen on the ports of their Service. The zone's DNS pods do not, so a rule for
 * such a port, by number or by name, also matches its target port on those pods.
 */
function clusterDnsMatches(ports: readonly PolicyPort[], servers: readonly Pod[]): string[] {
  const allowed = CLUSTER_DNS_PORTS.filter((dns) =>
    ports.some(
      ({ protocol, port, endPort }) =>
        protocol === dns.protocol &&
        (typeof port === 'number' ? port <= dns.port && dns.port <= (endPort ?? port) : port === dns.name),
    ),
  );
  return allowed.flatMap(({ protocol, targetPort }) =>
    inSet(
      `ip daddr . ${protocol.toLowerCase()} dport`,
      servers.filter(isClusterDns).map(({ address }) => `${address} . ${targetPort}`),
    ),
  );
}

const isClusterDns = ({ namespace, labels }: Pod): boolean =>
  namespace === CLUSTER_DNS_NAMESPACE &&
  selectorMatches({ matchLabels: CLUSTER_DNS_LABELS, matchExpressions: [] }, labels);

const addressesOf = (pods: readonly Pod[]): string[] => pods.map(({ address }) => address);

/** Returns the expression that tests for one of `values`, or none if there are no values and so nothing can match. */
const inSet = (field: string, values: readonly string[]): string[] =>
  values.length === 0 ? [] : [`${field} { ${[...new Set(values)].toSorted().join(', ')} }`];

/**
 * Returns a CIDR block in canonical form, or `undefined` for IPv6. The API server also accepts host bits, and leading
 * zeros, which nftables would read as octal.
 */
function ipv4Network(text: string): string | undefined {
  const [, address, length] = /^([\d.]+)\/(\d+)$/.exec(text.replaceAll(/\b0+(?=\d)/g, '')) ?? [];
  if (address === undefined) return undefined;
  const given = { first: parseAddress(address), prefix: Number(length) };
  return formatCidr({ ...given, first: given.first - (given.first % cidrSize(given)) });
}
