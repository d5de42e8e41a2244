/**
 * The desired state of the sandbox's network. The AWS API proxy derives it from its records after every relevant call, and
 * `Network.apply` reconciles the host's namespaces, routes and nftables rules with it.
 */
export interface NetworkModel {
  readonly vpcs: readonly VpcModel[];
  readonly subnets: readonly SubnetModel[];
  readonly routeTables: readonly RouteTableModel[];
  readonly interfaces: readonly InterfaceModel[];
  readonly natGateways: readonly NatGatewayModel[];
  readonly securityGroups: readonly SecurityGroupModel[];
}

export interface VpcModel {
  readonly id: string;
  /** CIDR blocks of the VPC, e.g. `172.16.0.0/23`. */
  readonly cidrs: readonly string[];
  /** True while an internet gateway is attached. */
  readonly internetGateway: boolean;
}

export interface SubnetModel {
  readonly id: string;
  readonly vpcId: string;
  readonly cidr: string;
  /** The effective route table: the associated one, or else the VPC's main table. */
  readonly routeTableId: string;
  /** The network ACL's entries in rule order. Absent if the subnet uses the default ACL, which allows everything. */
  readonly acl?: readonly AclEntryModel[];
}

export interface AclEntryModel {
  readonly egress: boolean;
  readonly allows: boolean;
  readonly cidr: string;
  /** IP protocol number. `-1` means all protocols. */
  readonly protocol: string;
  /** The port range, such as `22-22`. */
  readonly ports?: string;
}

export interface RouteTableModel {
  readonly id: string;
  readonly vpcId: string;
  /** Excludes the implicit `local` route, which always exists and takes precedence inside the VPC. */
  readonly routes: readonly RouteModel[];
}

export interface RouteModel {
  readonly destination: string;
  readonly target:
    | { readonly kind: 'internet-gateway' }
    | { readonly kind: 'nat-gateway'; readonly id: string }
    | { readonly kind: 'interface'; readonly id: string }
    | { readonly kind: 'private-network' }
    | { readonly kind: 'blackhole' };
}

/** An elastic network interface in use by an instance, a load balancer or a host. */
export interface InterfaceModel {
  readonly id: string;
  readonly instanceId: string;
  readonly vpcId: string;
  readonly subnetId: string;
  readonly privateIp: string;
  readonly macAddress: string;
  /** The Elastic IP that is mapped 1:1 to this interface, if any. */
  readonly publicIp?: string;
  readonly sourceDestCheck: boolean;
  readonly securityGroupIds: readonly string[];
  /** IP TTL of responses from 169.254.169.254 (HttpPutResponseHopLimit). */
  readonly metadataHopLimit: number;
  /** For a host outside the VPC that connects through this interface: the source address of all its traffic. */
  readonly outside?: string;
  /** True for a load balancer created without security groups, which allows all traffic. */
  readonly isOpen?: boolean;
}

export interface NatGatewayModel {
  readonly id: string;
  readonly subnetId: string;
  readonly privateIp: string;
  readonly publicIp: string;
  /** Only an available gateway carries traffic. */
  readonly available: boolean;
}

export interface SecurityGroupModel {
  readonly id: string;
  readonly vpcId: string;
  readonly ingress: readonly SecurityRuleModel[];
  readonly egress: readonly SecurityRuleModel[];
}

export interface SecurityRuleModel {
  /** `-1` means every protocol. */
  readonly protocol: 'tcp' | 'udp' | 'icmp' | '-1';
  readonly fromPort?: number;
  readonly toPort?: number;
  readonly peer: { readonly cidr: string } | { readonly securityGroupId: string };
}

/**
 * One sandbox's addresses, all in 198.18.0.0/15, which is not routed publicly (RFC 2544). `index` (0–15) separates the
 * sandboxes on a host. The service addresses inside the sandbox's internet are fixed, so an image baked in one sandbox runs
 * in another.
 */
export interface SandboxAddresses {
  readonly index: number;
  /** The host's end of the link to the sandbox's internet. Sandbox services listen here. */
  readonly computer: string;
  /** The address at the sandbox's end of its link to the host, in the simulated internet's namespace. */
  readonly internet: string;
  /** The /24 from which Elastic IPs are allocated. The host has a route to it. */
  readonly elasticCidr: string;
  /** The /24 of the name servers, in the internet namespace. The host has a route to it. */
  readonly nameServerCidr: string;
  /** The address, in `nameServerCidr`, at which the host can query the machines' resolver. */
  readonly resolver: string;
}

/** The AWS endpoint for machines, on port 80. Translated by DNAT to the proxy's listener on the host. */
export const AWS_SERVICE_ADDRESS = '198.18.255.1';
/** The Temporal frontend for machines, on port 7233. */
export const TEMPORAL_SERVICE_ADDRESS = '198.18.255.2';
/** The root name server of the sandbox's internet. */
export const ROOT_NAME_SERVER_ADDRESS = '198.18.255.53';
/** The recursive resolver to which each VPC's DNS addresses (169.254.169.253 and CIDR base + 2) are forwarded. */
export const RESOLVER_SERVICE_ADDRESS = '198.18.255.54';
/** The block that holds the simulated internet's service addresses. The host's route to it is `unreachable`. */
export const SERVICE_CIDR = '198.18.255.0/24';

/**
 * The network behind every transit gateway and peering connection. Its servers listen in the internet namespace, but
 * neither an internet gateway nor a NAT gateway leads to them.
 */
export const PRIVATE_NETWORK_CIDR = '10.254.0.0/24';

export interface Network {
  /** Reconciles the host with the model and resolves once it is in effect. Idempotent. Callers serialize calls. */
  apply(model: NetworkModel): Promise<void>;
  /** Removes every namespace, link, route and rule of this sandbox, also those of a run that was killed. */
  destroy(): Promise<void>;
  /** Path of a machine's network namespace. `apply` creates it before the machine boots. */
  machineNamespace(interfaceId: string): string;
  /** Path of the namespace of the sandbox's internet. */
  internetNamespace(): string;
  /** Takes the interface's link down (packets vanish, no FIN is seen) or up again. */
  setLink(interfaceId: string, up: boolean): Promise<void>;
  /** Recreates the interface's namespace, discarding the links, addresses and rules from the previous boot. */
  renewMachine?(interfaceId: string): Promise<void>;
}

/** A network that also notifies the services that listen inside it. Returned by `openNetwork`. */
export interface ObservableNetwork extends Network {
  /** Path of the namespace of a VPC's router. */
  routerNamespace(vpcId: string): string;
  /**
   * Calls the listener with the current model and with every model applied later. `apply` waits for the listener.
   * Resolves to an unsubscribe function.
   */
  onApplied(listener: (model: NetworkModel) => Promise<void>): Promise<() => void>;
}
