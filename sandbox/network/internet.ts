/** The simulated internet: a namespace that connects VPCs (by Elastic IP), name servers, service addresses and the host. */
import {
  AWS_SERVICE_ADDRESS,
  SERVICE_CIDR,
  TEMPORAL_SERVICE_ADDRESS,
  PRIVATE_NETWORK_CIDR,
} from './model.ts';
import type { NetworkModel, SandboxAddresses, VpcModel } from './model.ts';
import {
  LINK_TO_LOCAL_HOST,
  internetNamespaceName,
  internetLinkAddresses,
  linkNameForNatGateway,
  linkNameForVpcRouter,
} from './names.ts';
import { declareNftChain, renderNftTable } from './plan.ts';
import type { NamespacePlan, ReversibleIpCommand } from './plan.ts';
import { activeNatGateways } from './route-tables.ts';

/** The address on the host at which a sandbox service listens. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface NetworkSettings {
  readonly addresses: SandboxAddresses;
  /** The AWS API proxy. Machines reach it at `AWS_SERVICE_ADDRESS`, port 80. */
  readonly awsEndpoint: Endpoint;
  /** Temporal's frontend; machines reach it as `TEMPORAL_SERVICE_ADDRESS`, port 7233. */
  readonly temporal: Endpoint;
}

const SETTINGS = {
  'ipv4/ip_forward': '1',
  // Do not rate-limit ICMP errors, so that every connection to a closed port fails immediately.
  'ipv4/icmp_ratelimit': '0',
  'ipv4/conf/all/rp_filter': '0',
  'ipv4/conf/default/rp_filter': '0',
  'ipv4/conf/all/send_redirects': '0',
  'ipv4/conf/default/send_redirects': '0',
  'ipv6/conf/all/disable_ipv6': '1',
  'ipv6/conf/default/disable_ipv6': '1',
};

/** Renders the internet namespace. It has no default route, so unknown destinations are unreachable. Pure. */
export function renderInternetNamespace(model: NetworkModel, settings: NetworkSettings): NamespacePlan {
  return {
    name: internetNamespaceName(settings.addresses.index),
    settings: SETTINGS,
    ruleset: renderRules(settings),
    steps: [...renderOwn(settings), ...model.vpcs.flatMap((vpc) => renderVpc(model, vpc))],
  };
}

function renderRules({ addresses, awsEndpoint, temporal }: NetworkSettings): string {
  const service = (address: string, port: number, to: Endpoint): string =>
    `iifname != "${LINK_TO_LOCAL_HOST}" ip daddr ${address} tcp dport ${port} dnat to ${to.host}:${to.port}`;
  return renderNftTable(
    [
      declareNftChain('translate-in', 'nat hook prerouting priority dstnat', [
        service(AWS_SERVICE_ADDRESS, 80, awsEndpoint),
        service(TEMPORAL_SERVICE_ADDRESS, 7233, temporal),
      ]),
      declareNftChain('arriving', 'filter hook input priority filter', [
        'iifname "lo" accept',
        'ct state established,related accept',
        `ip daddr { ${SERVICE_CIDR}, ${addresses.nameServerCidr} } accept`,
        `ip daddr ${PRIVATE_NETWORK_CIDR} ip saddr != ${addresses.elasticCidr} accept`,
        'drop',
      ]),
      declareNftChain('forward', 'filter hook forward priority filter', [
        'ct state established,related accept',
        'ct state invalid drop',
        `oifname != "${LINK_TO_LOCAL_HOST}" ip daddr ${addresses.elasticCidr} accept`,
        // Of the host's ports, machines can reach only the AWS API proxy and Temporal, through the DNAT rules above.
        `oifname "${LINK_TO_LOCAL_HOST}" ct status dnat accept`,
        'drop',
      ]),
    ].join(''),
  );
}

function renderOwn({ addresses, awsEndpoint, temporal }: NetworkSettings): ReversibleIpCommand[] {
  const hosts = new Set([awsEndpoint.host, temporal.host].filter((host) => host !== addresses.computer));
  return [
    { add: 'link set lo up' },
    { add: `addr replace ${addresses.internet} peer ${addresses.computer} dev ${LINK_TO_LOCAL_HOST}` },
    { add: `link set ${LINK_TO_LOCAL_HOST} up` },
    ...[...hosts].map((host) => ({
      add: `route replace ${host}/32 via ${addresses.computer} dev ${LINK_TO_LOCAL_HOST}`,
    })),
    // Any address of these blocks can be bound here without being added first.
    ...[SERVICE_CIDR, PRIVATE_NETWORK_CIDR, addresses.nameServerCidr].map((cidr) => ({
      add: `route replace local ${cidr} dev lo`,
    })),
    // Drop traffic to unassigned addresses.
    { add: `route replace blackhole ${addresses.elasticCidr}` },
  ];
}

function renderVpc(model: NetworkModel, vpc: VpcModel): ReversibleIpCommand[] {
  const nics = model.interfaces.filter((nic) => nic.vpcId === vpc.id && vpc.internetGateway);
  return [
    ...renderLink(
      vpc.id,
      linkNameForVpcRouter(vpc.id),
      nics.flatMap((nic) => nic.publicIp ?? []),
    ),
    ...activeNatGateways(model, vpc).flatMap((gateway) =>
      renderLink(gateway.id, linkNameForNatGateway(gateway.id), [gateway.publicIp]),
    ),
  ];
}

function renderLink(id: string, link: string, publicIps: readonly string[]): ReversibleIpCommand[] {
  const { internet, router } = internetLinkAddresses(id);
  return [
    { add: `addr replace ${internet} peer ${router} dev ${link}` },
    { add: `link set ${link} up` },
    ...publicIps.map((address) => ({
      add: `route replace ${address}/32 via ${router} dev ${link} onlink`,
      remove: `route del ${address}/32`,
    })),
  ];
}
