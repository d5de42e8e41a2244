/** The hosts and Kubernetes service names of a PKICatalog's certificates, which become subject alternative names. */
import ipaddr from 'ipaddr.js';
import { invisibleCharacterIn, nearestWord } from '../text/spelling.ts';

/** A node that a catalog may name. */
export interface KnownNode {
  /** The first is the name that messages use. */
  readonly names: readonly string[];
  readonly addresses: readonly string[];
}

/** Unlike `ipaddr.isValid`, refuses forms that a TLS client does not read as an address, such as `10.1` or `010.0.0.1`. */
export const isAddress = (host: string): boolean =>
  ipaddr.IPv4.isValidFourPartDecimal(host) || (ipaddr.IPv6.isValid(host) && !host.includes('%'));

/** The spelling in which hosts are compared and signed. */
export const canonicalHost = (host: string): string =>
  isAddress(host) ? ipaddr.process(host).toString() : host.toLowerCase();

const LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;

/** A name that ends in a number is a mistyped address (RFC 1123, 2.1). */
const isDnsName = (name: string): boolean =>
  name.length <= 253 && name.split('.').every((label) => LABEL.test(label)) && !/(^|\.)\d+$/.test(name);

const HINTS: readonly (readonly [RegExp, string])[] = [
  [/:\/\//, 'not a URL'],
  [/\/\d+$/, 'not a CIDR block'],
  [/^[^:]+:\d+$/, 'without a port'],
  [/^[\d.]+$/, 'with four numbers from 0 to 255 and no leading zeros in an IPv4 address'],
  [/\S[\s,;]+\S/, 'one in each list entry'],
  [/\.$/, 'without a final dot'],
  [/\*/, 'with "*" only as the first of at least three labels'],
  [/[^ -~]/, 'in ASCII (xn--…)'],
];

/** Returns what was expected instead, unless a certificate can name this host. */
export function hostSyntaxProblem(host: string): string | undefined {
  if (isAddress(host) || isDnsName(host.replace(/^\*\.(?=.+\.)/, ''))) return undefined;
  const invisible = invisibleCharacterIn(host);
  if (invisible !== undefined) return `a DNS name or an IP address; it has ${invisible}`;
  const [, hint = 'with only letters, digits and inner hyphens, and 1 to 63 of them between dots'] =
    HINTS.find(([pattern]) => pattern.test(host)) ?? [];
  return `a DNS name or an IP address, ${hint}`;
}

/** Returns what was expected instead, unless this is the DNS name of a Kubernetes Service. */
export function serviceNameProblem(name: string): string | undefined {
  const labels = name.toLowerCase().split('.');
  // The name of a pod behind a headless Service has one more label in front.
  return isDnsName(name) && (labels.length <= 2 || labels.slice(2, 4).includes('svc'))
    ? undefined
    : 'the DNS name of a Kubernetes Service, e.g. orders.shop.svc.cluster.local';
}

/** The names under which pods reach a Service: `orders`, `orders.shop`, `orders.shop.svc` and so on. */
export const namesOfService = (name: string): string[] =>
  name.split('.').map((_, at, labels) => labels.slice(0, at + 1).join('.'));

const findNode = (nodes: readonly KnownNode[], name: string): KnownNode | undefined =>
  nodes.find(({ names }) => names.some((one) => canonicalHost(one) === canonicalHost(name)));

function expectedNode(nodes: readonly KnownNode[], name: string): string {
  const names = nodes.flatMap((node) => node.names.slice(0, 1));
  return names.length <= 10
    ? `a known node (${names.join(', ')})`
    : `a known node, such as ${nearestWord(name, names) ?? names[0]}`;
}

/** The node that a kubelet's common name stands for. */
const kubeletNodeOf = (commonName: string): string | undefined => /^system:node:(.*)$/.exec(commonName)?.[1];

/** Returns what was expected instead, if this is the common name of a kubelet on an unknown node. */
export function unknownKubeletProblem(commonName: string, nodes: readonly KnownNode[]): string | undefined {
  const name = kubeletNodeOf(commonName);
  return name === undefined || findNode(nodes, name)
    ? undefined
    : `"system:node:" and ${expectedNode(nodes, name)}`;
}

/**
 * Returns what was expected instead, if a host cannot be one of the nodes. Only names without a dot and a kubelet's
 * addresses are checked, because any other host can be a load balancer or a Service.
 */
export function unknownHostProblem(
  host: string,
  commonName: string,
  nodes: readonly KnownNode[],
): string | undefined {
  if (!isAddress(host))
    return host.includes('.') || canonicalHost(host) === 'localhost' || findNode(nodes, host)
      ? undefined
      : `${expectedNode(nodes, host)}, or a full DNS name; list a Service under "kubernetes_service_names"`;
  const node = findNode(nodes, kubeletNodeOf(commonName) ?? '');
  if (node === undefined || node.addresses.length === 0 || ipaddr.process(host).range() === 'loopback')
    return undefined;
  return node.addresses.map(canonicalHost).includes(canonicalHost(host))
    ? undefined
    : `an address of node ${node.names[0]} (${node.addresses.join(', ')})`;
}
