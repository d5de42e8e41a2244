/** Finds what is left of the control plane's machine, and checks that a new one fits into the account. */
import {
  DescribeAddressesCommand,
  DescribeVolumesCommand,
  DescribeVpcsCommand,
  type Vpc,
  type Address,
} from '@aws-sdk/client-ec2';
import { describeInstances } from '../../connections/ec2-readers.ts';
import { ClientError } from '../../connections/errors.ts';
import { controlPlaneCosts } from '../../domain/control-plane/costs.ts';
import { costsText } from '../../domain/costs.ts';
import { readPrices } from '../../planning/account/prices.ts';
import { CONTROL_PLANE_PORTS, CONTROL_PLANE_TAG } from '../../domain/control-plane/machine.ts';
import { volumeStep } from '../../domain/plans/control-plane/steps.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { chooseAvailabilityZones } from '../../planning/account/offers.ts';
import { assertWithinQuotas, type QuotaNeeds } from '../../planning/account/quotas.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { findInterruptedBakes } from './server-image.ts';

export interface Placement {
  readonly availabilityZone: string;
  /** False if the data volume is lost, or in another availability zone. */
  readonly keepsVolume: boolean;
  readonly keepsAddress: boolean;
}

/** @throws {InvalidInput} if the instance type is not offered there, or a quota is too low */
export async function planPlacement(
  account: ControlPlaneAccount,
  instanceType: string,
  place: string | undefined = account.found?.availabilityZone,
): Promise<Placement> {
  const { aws, context, found } = account;
  const machine = {
    path: '--instance-type',
    instanceType,
    ...(place !== undefined && { availabilityZone: place }),
  };
  const [availabilityZone = ''] = await chooseAvailabilityZones(aws, 'the control plane', 'x86_64', [
    machine,
  ]);
  const { Vpcs, Addresses } = await findOwnResources(account);
  if (found === undefined && Vpcs.length > 0)
    throw new ClientError(
      'refused',
      `Cannot install a second control plane: ${Vpcs[0]?.VpcId} holds one, but the bucket "${account.bucket}" has no record of it`,
      {
        expectation: `a context with that control plane's bucket; if the bucket is lost, first delete the resources that have the tag "${CONTROL_PLANE_TAG}"`,
      },
    );
  await assertWithinQuotas(
    aws,
    context,
    'the control plane',
    await controlPlaneQuotaNeeds(account, instanceType),
  );
  return {
    availabilityZone,
    keepsVolume: await hasVolumeIn(account, availabilityZone),
    keepsAddress: Addresses.length > 0,
  };
}

async function findOwnResources({
  aws,
}: ControlPlaneAccount): Promise<{ Vpcs: Vpc[]; Addresses: Address[]; instances: readonly object[] }> {
  const Filters = [{ Name: 'tag-key', Values: [CONTROL_PLANE_TAG] }];
  const { Vpcs = [] } = await aws.ec2.send(new DescribeVpcsCommand({ Filters }));
  const { Addresses = [] } = await aws.ec2.send(new DescribeAddressesCommand({ Filters }));
  const instances = await describeInstances(aws, [
    ...Filters,
    { Name: 'instance-state-name', Values: ['pending', 'running'] },
  ]);
  return { Vpcs, Addresses, instances };
}

export async function controlPlaneQuotaNeeds(
  account: ControlPlaneAccount,
  instanceType: string,
): Promise<QuotaNeeds> {
  const { Vpcs, Addresses, instances } = await findOwnResources(account);
  // What an interrupted bake holds is freed first.
  const { length: bakes } = await findInterruptedBakes(account);
  return {
    vpcs: Vpcs.length + bakes > 0 ? 0 : 1,
    addresses: Addresses.length > 0 ? 0 : 1,
    instanceTypes: instances.length + bakes > 0 ? [] : [instanceType],
  };
}

async function hasVolumeIn({ aws, found }: ControlPlaneAccount, availabilityZone: string): Promise<boolean> {
  if (found === undefined) return false;
  const Filters = [
    { Name: `tag:${TAG_PREFIX}operation`, Values: [found.id] },
    { Name: `tag:${TAG_PREFIX}step`, Values: [volumeStep(found)] },
  ];
  const { Volumes = [] } = await aws.ec2.send(new DescribeVolumesCommand({ Filters }));
  return Volumes.some(
    ({ AvailabilityZone, State = '' }) =>
      AvailabilityZone === availabilityZone && ['creating', 'available', 'in-use'].includes(State),
  );
}

/** The lines of a plan about the machine. */
export async function machineLines(
  { context, found }: ControlPlaneAccount,
  instanceType: string,
  placement: Placement,
): Promise<string[]> {
  const { availabilityZone, keepsVolume, keepsAddress } = placement;
  const newVolume = found?.lastHealthy
    ? "a new volume with the bucket's last copy of Temporal's database; each zone is then adopted"
    : 'a new encrypted volume';
  return [
    `instance  a new ${instanceType} in ${availabilityZone}, in a VPC of its own; an Auto Scaling group replaces it if it fails`,
    `address   ${(keepsAddress && found?.address) || 'a new Elastic IP'}, with ports ${Object.values(CONTROL_PLANE_PORTS).join(' and ')} open to the internet`,
    `data      ${keepsVolume ? 'the existing volume' : newVolume}`,
    `cost      ${costsText(controlPlaneCosts(context.aws.region, await readPrices(context.prices), instanceType, context.environment.publicDomain))}`,
  ];
}
