/**
 * The resources for `network.routes` and `awsRoles`. A step's id contains everything that the zone file says about it,
 * so an update only ever creates and deletes them. It does the same for `network.securityGroups`, whose rules change in place.
 */
import { SERVICE_ACCOUNT_KEY } from '../../pki/authorities.ts';
import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { AZ_LETTERS, transitSubnetCidr } from '../layout/addresses.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import type { OutsideRoute } from '../spec/outside-networks.ts';
import { certificateAuthorityStepId } from './access-steps.ts';
import { routeTableStep, VPC_STEP } from './network-steps.ts';
import { isPoolSecurityGroupStep, poolSecurityGroupSteps } from './pool-security-groups.ts';

const STEP_ID_START = 'network/outside-';
export const ISSUER_KEYS_STEP: StepName<'issuer-keys'> = 'access/issuer-keys';

/** The step that attaches the zone's VPC to a transit gateway, or peers it with a VPC. */
export const connectionStep = (target: string): string => STEP_ID_START + target;

export const isOutsideStep = (step: string): boolean =>
  step.startsWith(STEP_ID_START) || step === ISSUER_KEYS_STEP || isPoolSecurityGroupStep(step);

/** True for one step of each entry of `network.routes`. Every private route table gets the same routes as the first. */
export const isRouteInFirstTable = (step: string): boolean =>
  step.startsWith(STEP_ID_START) && step.includes(`-route-${AZ_LETTERS[0]}-`);

export function outsideSteps(layout: ZoneLayout): PlannedStep[] {
  const steps = (layout.spec.network.routes ?? []).flatMap((route) => [
    ...attachmentSteps(layout, route),
    ...peeringSteps(layout, route),
    ...routeSteps(layout, route),
  ]);
  // Routes with the same target share its connection.
  return [
    ...new Map(steps.map((step) => [step.step, step])).values(),
    ...issuerKeySteps(layout),
    ...poolSecurityGroupSteps(layout.spec),
  ];
}

function attachmentSteps(
  { spec, domain, addresses }: ZoneLayout,
  { transitGateway }: OutsideRoute,
): PlannedStep[] {
  // An existing VPC has its attachment already.
  if (transitGateway === undefined || spec.network.vpc) return [];
  const vpcId = output(VPC_STEP);
  const subnets = spec.availabilityZones.map((availabilityZone, at): PlannedStep => {
    const name = `transit-${AZ_LETTERS[at]}`;
    const cidr = transitSubnetCidr(addresses, at);
    return {
      step: `${STEP_ID_START}subnet-${name}`,
      kind: 'subnet',
      name: `${domain}-${name}`,
      summary: `creating subnet ${name} ${cidr} in ${availabilityZone}`,
      plan: { vpcId, cidr, availabilityZone },
    };
  });
  return [
    ...subnets,
    {
      step: connectionStep(transitGateway),
      kind: 'transit-attachment',
      name: domain,
      summary: `attaching the VPC to ${transitGateway}`,
      plan: { transitGatewayId: transitGateway, vpcId, subnetIds: subnets.map(({ step }) => output(step)) },
    },
  ];
}

function peeringSteps(
  { domain, addresses }: ZoneLayout,
  { peerVpc, peerRouteTables = [] }: OutsideRoute,
): PlannedStep[] {
  if (peerVpc === undefined) return [];
  const step = connectionStep(peerVpc);
  return [
    {
      step,
      kind: 'vpc-peering',
      name: domain,
      summary: `peering the VPC with ${peerVpc}`,
      plan: { vpcId: output(VPC_STEP), peerVpcId: peerVpc },
    },
    ...peerRouteTables.map((routeTableId): PlannedStep => ({
      step: `${step}-back-${routeTableId}`,
      kind: 'route',
      name: domain,
      summary: `routing ${addresses.vpcCidr} from ${routeTableId} back to the zone`,
      plan: { routeTableId, destination: addresses.vpcCidr, target: { peeringId: output(step) } },
    })),
  ];
}

function routeSteps(
  { spec, domain }: ZoneLayout,
  { cidr, transitGateway, peerVpc = '' }: OutsideRoute,
): PlannedStep[] {
  const via = transitGateway ?? peerVpc;
  const connection = connectionStep(via);
  return AZ_LETTERS.map((letter) => ({
    step: `${connection}-route-${letter}-${cidr.replaceAll(/\W/g, '-')}`,
    kind: 'route',
    name: `${domain}-private-${letter}`,
    summary: `routing ${cidr} from subnet private-${letter} to ${via}`,
    plan: {
      routeTableId: output(routeTableStep(`private-${letter}`)),
      destination: cidr,
      target: transitGateway ? { transitGatewayId: transitGateway } : { peeringId: output(connection) },
    },
    after: spec.network.vpc ? [] : [connection],
  }));
}

function issuerKeySteps({ spec, zone, domain }: ZoneLayout): PlannedStep[] {
  if (!spec.awsRoles) return [];
  return [
    {
      step: ISSUER_KEYS_STEP,
      kind: 'issuer-keys',
      name: domain,
      summary: 'publishing the public key of service account tokens',
      plan: { zone },
      after: [certificateAuthorityStepId(SERVICE_ACCOUNT_KEY.id)],
    },
  ];
}
