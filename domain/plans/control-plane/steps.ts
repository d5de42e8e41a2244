/** The AWS resources of an installed control plane. */
import type { Installation } from '../../control-plane/installation.ts';
import { CONTROL_PLANE_MACHINE, CONTROL_PLANE_PORTS } from '../../control-plane/machine.ts';
import { output, type PlannedStep, type StepName } from '../../plan.ts';

export const VPC_STEP: StepName<'vpc'> = 'vpc';
export const ADDRESS_STEP: StepName<'elastic-ip'> = 'address';
const GATEWAY: StepName<'internet-gateway'> = 'internet-gateway';
const GROUP: StepName<'security-group'> = 'security-group';
const RULES: StepName<'security-group-rules'> = 'security-group-rules';

export const instanceStep = ({ machineNumber }: Installation): StepName<'instance'> =>
  `instance/${machineNumber}`;
export const volumeStep = ({ volumeNumber }: Installation): StepName<'data-volume'> =>
  `volume/${volumeNumber}`;
const subnetStep = ({ availabilityZone }: Installation): StepName<'subnet'> => `subnet/${availabilityZone}`;

const name = 'zonewright-control-plane';
const vpcId = output(VPC_STEP);
const ANYWHERE = { cidr: '0.0.0.0/0' };

/** The resources that outlive an instance. */
export const lastingSteps = (installation: Installation): PlannedStep[] => [
  { step: VPC_STEP, kind: 'vpc', name, plan: { cidr: '10.255.32.0/19' }, summary: 'VPC' },
  { step: GATEWAY, kind: 'internet-gateway', name, plan: { vpcId }, summary: 'internet gateway' },
  { step: ADDRESS_STEP, kind: 'elastic-ip', name, plan: {}, summary: 'Elastic IP' },
  ...subnetSteps(installation),
  ...SECURITY_GROUP_STEPS,
  {
    step: volumeStep(installation),
    kind: 'data-volume',
    name,
    plan: {
      availabilityZone: installation.availabilityZone,
      encrypted: true,
      volume: { sizeGib: CONTROL_PLANE_MACHINE.dataVolumeGiB },
    },
    summary: 'data volume',
  },
];

/** Each availability zone has a range of its own, so that the control plane can leave one that has failed. */
function subnetSteps(installation: Installation): PlannedStep[] {
  const { availabilityZone } = installation;
  const index = 'abcdefghijklmnopqrstuvwxyz'.indexOf(availabilityZone.slice(-1));
  const subnet = subnetStep(installation);
  const table = `route-table/${availabilityZone}`;
  return [
    {
      step: subnet,
      kind: 'subnet',
      name,
      plan: { vpcId, cidr: `10.255.${32 + index}.0/24`, availabilityZone },
      summary: 'subnet',
    },
    {
      step: table,
      kind: 'route-table',
      name,
      plan: { vpcId, subnetIds: [output(subnet)] },
      summary: 'route table',
    },
    {
      step: `route/${availabilityZone}`,
      kind: 'route',
      name,
      plan: {
        routeTableId: output(table),
        destination: ANYWHERE.cidr,
        target: { internetGatewayId: output(GATEWAY) },
      },
      summary: 'route to the internet',
    },
  ];
}

/** The addresses of future borders and of hosted pipelines are unknown. Both listeners authenticate every caller. */
const SECURITY_GROUP_STEPS: readonly PlannedStep[] = [
  {
    step: GROUP,
    kind: 'security-group',
    name,
    plan: { vpcId, groupName: name, description: 'The control plane' },
    summary: 'security group',
  },
  {
    step: RULES,
    kind: 'security-group-rules',
    name,
    plan: {
      groupId: output(GROUP),
      ingress: Object.entries(CONTROL_PLANE_PORTS).map(([description, port]) => ({
        protocol: 'tcp' as const,
        fromPort: port,
        toPort: port,
        peer: ANYWHERE,
        description,
      })),
      egress: [{ protocol: '-1', peer: ANYWHERE, description: 'AWS, DNS, zones and notifications' }],
    },
    summary: 'security group rules',
  },
];

/** Launches the instance, and gives it the volume and the address of `lastingSteps`. */
export const machineSteps = (installation: Installation, userData: string): PlannedStep[] => [
  {
    step: instanceStep(installation),
    kind: 'instance',
    name,
    plan: {
      imageId: installation.wanted.imageId,
      instanceType: installation.wanted.instanceType,
      subnetId: output(subnetStep(installation)),
      securityGroupIds: [output(GROUP)],
      profileName: installation.instanceProfile,
      userData,
      shutdownBehavior: 'stop',
      root: { encrypted: true, volume: { sizeGib: CONTROL_PLANE_MACHINE.rootVolumeGiB } },
      volumeId: output(volumeStep(installation)),
    },
    summary: 'instance',
  },
  {
    step: 'address-association',
    kind: 'elastic-ip-association',
    name,
    plan: {
      allocationId: output(ADDRESS_STEP),
      networkInterfaceId: output(instanceStep(installation), 'networkInterfaceId'),
    },
    summary: 'Elastic IP association',
  },
];
