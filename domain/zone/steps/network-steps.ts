import { output, type OutputReference, type PlannedStep, type StepName } from '../../plan.ts';
import { aclEntries } from '../spec/acl.ts';
import { reservedBorderCidrs, AZ_LETTERS, natIp } from '../layout/addresses.ts';
import { hasLoadBalancers, machinesWithRole, type ZoneLayout } from '../layout/layout.ts';
import { routeTargetOf } from '../../resources/route.ts';
import { outboundGatewayOf } from '../spec/existing-vpc.ts';
import type { ZoneSpec } from '../spec/spec.ts';

export type AzLetter = (typeof AZ_LETTERS)[number];

export const VPC_STEP: StepName<'vpc'> = 'network/vpc';
const GATEWAY: StepName<'internet-gateway'> = 'network/internet-gateway';
export const PUBLIC_ROUTE_STEP: StepName<'route'> = 'network/route-public-internet';
export const privateRouteStep = (letter: string): StepName<'route'> =>
  `network/route-private-${letter}-internet`;
export const subnetStep = (name: string): StepName<'subnet'> => `network/subnet-${name}`;
export const borderAddressStep = (slot: number): StepName<'elastic-ip'> =>
  `network/elastic-ip-border-${slot}`;

export const natAddressStep = (letter: string): StepName<'elastic-ip'> => `network/elastic-ip-nat-${letter}`;
const natGateway = (letter: string): StepName<'nat-gateway'> => `network/nat-gateway-${letter}`;

/** Route tables of the VPC: one for the public subnets, one for each private one. */
export const ROUTE_TABLES = ['public', ...AZ_LETTERS.map((letter) => `private-${letter}`)];
export const routeTableStep = (table: string): StepName<'route-table'> => `network/route-table-${table}`;

export const vpcIdOf = ({ network }: ZoneSpec): string | OutputReference<string> =>
  network.vpc?.id ?? output(VPC_STEP);
const internetGatewayOf = ({ network }: ZoneSpec): string | OutputReference<string> =>
  network.vpc?.internetGateway ?? output(GATEWAY);

/** Plans a zone's network: the VPC, gateways, subnets, Elastic IPs, route tables, default routes and S3 endpoint. */
export const networkSteps = (layout: ZoneLayout): PlannedStep[] => [
  ...(layout.spec.network.vpc ? [] : ownVpcSteps(layout)),
  ...layout.addresses.subnets.map(({ name, cidr, availabilityZone }): PlannedStep => ({
    step: subnetStep(name),
    kind: 'subnet',
    name: `${layout.domain}-${name}`,
    summary: `creating subnet ${name} ${cidr} in ${availabilityZone}`,
    plan: {
      vpcId: vpcIdOf(layout.spec),
      cidr,
      availabilityZone,
      ...(name.startsWith('public') && hasLoadBalancers(layout)
        ? { reserved: reservedBorderCidrs(cidr) }
        : {}),
    },
  })),
  ...borderAddressSteps(layout),
  ...aclSteps(layout),
  ...natSteps(layout),
  ...routeTableSteps(layout),
  // In an existing VPC, an endpoint would take S3 traffic past the user's gateway and endpoint policies.
  ...(layout.spec.network.vpc ? [] : [s3EndpointStep(layout)]),
];

const ownVpcSteps = (layout: ZoneLayout): PlannedStep[] => [
  {
    step: VPC_STEP,
    kind: 'vpc',
    name: layout.domain,
    summary: `creating VPC ${layout.addresses.vpcCidr}`,
    plan: { cidr: layout.addresses.vpcCidr },
  },
  {
    step: GATEWAY,
    kind: 'internet-gateway',
    name: layout.domain,
    summary: 'creating the internet gateway',
    plan: { vpcId: output(VPC_STEP) },
  },
];

const s3EndpointStep = (layout: ZoneLayout): PlannedStep => ({
  step: 'network/s3-endpoint',
  kind: 's3-endpoint',
  name: layout.domain,
  summary: 'creating the S3 gateway endpoint',
  plan: {
    vpcId: output(VPC_STEP),
    region: layout.spec.region,
    routeTableIds: AZ_LETTERS.map((letter) => output(routeTableStep(`private-${letter}`))),
  },
});

export const borderAddressSteps = (layout: ZoneLayout): PlannedStep[] =>
  machinesWithRole(layout, 'border').map(({ name, slot }) => ({
    step: borderAddressStep(slot),
    kind: 'elastic-ip',
    name: `${layout.domain}-${name}`,
    role: 'border',
    summary: `allocating the Elastic IP of ${name}`,
    plan: {},
  }));

function aclSteps({ spec, domain, addresses }: ZoneLayout): PlannedStep[] {
  const { acl } = spec.network;
  if (acl === undefined) return [];
  const own = [addresses.vpcCidr, addresses.podCidr];
  const subnetIds = AZ_LETTERS.map((letter) => output(subnetStep(`public-${letter}`)));
  const plan = {
    vpcId: vpcIdOf(spec),
    subnetIds,
    ingress: aclEntries(acl.ingress, own),
    egress: aclEntries(acl.egress, own),
  };
  return [
    { step: 'network/acl', kind: 'network-acl', name: domain, summary: 'creating the network ACL', plan },
  ];
}

/** Without a NAT gateway, directors and worker nodes reach the internet from their own public addresses. */
export const hasNatGateway = ({ spec }: Pick<ZoneLayout, 'spec'>): boolean => spec.network.nat !== 'none';

/** Returns the letters (`a`, `b`, `c`) of the availability zones in which the zone creates a NAT gateway. */
export function natGatewayAzLetters(layout: Pick<ZoneLayout, 'spec'>): readonly AzLetter[] {
  if (!hasNatGateway(layout) || layout.spec.network.vpc?.outbound !== undefined) return [];
  return layout.spec.network.nat === 'single' ? ['a'] : AZ_LETTERS;
}

/**
 * Returns the availability zone letter of the NAT gateway that a private subnet uses: its own if it has one, else `a`.
 *
 * @param nats the letters of the zone's NAT gateways
 */
export const chooseNatGatewayAzLetter = (letter: AzLetter, nats: readonly AzLetter[]): AzLetter =>
  nats.includes(letter) ? letter : 'a';

const natSteps = (layout: ZoneLayout): PlannedStep[] =>
  natGatewayAzLetters(layout).flatMap((letter): PlannedStep[] => [
    {
      step: natAddressStep(letter),
      kind: 'elastic-ip',
      name: `${layout.domain}-nat-${letter}`,
      summary: `allocating the Elastic IP of NAT gateway ${letter}`,
      plan: {},
    },
    {
      step: natGateway(letter),
      kind: 'nat-gateway',
      name: `${layout.domain}-nat-${letter}`,
      summary: `creating NAT gateway ${letter}`,
      plan: {
        subnetId: output(subnetStep(`public-${letter}`)),
        allocationId: output(natAddressStep(letter)),
        privateIp: natIp(layout.addresses, AZ_LETTERS.indexOf(letter)),
      },
      // A NAT gateway fails if its VPC has no internet gateway yet.
      after: layout.spec.network.vpc ? [] : [GATEWAY],
    },
  ]);

function routeTableSteps(layout: ZoneLayout): PlannedStep[] {
  const table = (name: string, subnets: readonly string[]): PlannedStep => ({
    step: routeTableStep(name),
    kind: 'route-table',
    name: `${layout.domain}-${name}`,
    summary: `creating route table ${name}`,
    plan: { vpcId: vpcIdOf(layout.spec), subnetIds: subnets.map((subnet) => output(subnetStep(subnet))) },
  });
  return [
    table(
      'public',
      AZ_LETTERS.map((letter) => `public-${letter}`),
    ),
    ...AZ_LETTERS.map((letter) => table(`private-${letter}`, [`private-${letter}`])),
    {
      step: PUBLIC_ROUTE_STEP,
      kind: 'route',
      name: `${layout.domain}-public`,
      summary: 'routing the public subnets to the internet gateway',
      plan: {
        routeTableId: output(routeTableStep('public')),
        destination: '0.0.0.0/0',
        target: { internetGatewayId: internetGatewayOf(layout.spec) },
      },
    },
    ...AZ_LETTERS.map((letter) => privateDefaultRoute(layout, letter)),
  ];
}

function defaultGateway(layout: ZoneLayout, letter: AzLetter) {
  const existing = outboundGatewayOf(layout.spec.network.vpc, AZ_LETTERS.indexOf(letter));
  if (existing !== undefined) return { name: existing, target: routeTargetOf(existing) };
  const nat = chooseNatGatewayAzLetter(letter, natGatewayAzLetters(layout));
  return hasNatGateway(layout)
    ? { name: `NAT gateway ${nat}`, target: { natGatewayId: output(natGateway(nat)) } }
    : { name: 'the internet gateway', target: { internetGatewayId: internetGatewayOf(layout.spec) } };
}

function privateDefaultRoute(layout: ZoneLayout, letter: AzLetter): PlannedStep {
  const gateway = defaultGateway(layout, letter);
  return {
    step: privateRouteStep(letter),
    kind: 'route',
    name: `${layout.domain}-private-${letter}`,
    summary: `routing subnet private-${letter} to ${gateway.name}`,
    plan: {
      routeTableId: output(routeTableStep(`private-${letter}`)),
      destination: '0.0.0.0/0',
      target: gateway.target,
    },
  };
}
