/** Whether AWS has what the machines of a zone shall be, where they shall be. */
import { InvalidInput } from '../../domain/errors.ts';
import { addressesOf, machinesIn } from '../../domain/zone/layout.ts';
import type { ZoneSpec } from '../../domain/zone/spec.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { availabilityZones, placeMachines } from '../offers.ts';
import { overlaps, parseCidr } from '../../domain/network/cidr.ts';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';

/** @throws {InvalidInput} naming zones and types that this account cannot have there */
export async function mustBePlaced(
  aws: Pick<AwsClients, 'ec2'>,
  file: string,
  spec: ZoneSpec,
  architecture: string | undefined,
): Promise<void> {
  const usable = await availabilityZones(aws);
  const expected = `an availability zone that this account can use: ${usable.join(', ')}`;
  const missing = spec.availabilityZones.flatMap((value, at) =>
    usable.includes(value) ? [] : [{ path: `availabilityZones[${at}]`, value, expected }],
  );
  if (missing.length > 0) throw new InvalidInput(file, missing);
  const machines = machinesIn(spec).map((machine) => {
    const { role, instanceType } = machine;
    const pool = spec.workers.findIndex((one) => one.instanceType === instanceType);
    const path = `${role === 'worker' ? `workers[${pool}]` : role}.instanceType`;
    return { ...machine, path };
  });
  await placeMachines(aws, file, architecture, machines, usable);
}

/** Zones of an environment may come to be peered. @throws {InvalidInput} where the VPC of another has some of its addresses */
export function mustBeApart(file: string, spec: ZoneSpec, others: readonly ZoneManifest[]): void {
  const value = addressesOf(spec).vpcCidr;
  const issues = others.flatMap(({ zone, state, spec: other }) => {
    const { vpcCidr } = addressesOf(other);
    if (state === 'destroyed' || other.zone === spec.zone || !overlaps(parseCidr(value), parseCidr(vpcCidr)))
      return [];
    return [{ path: 'network.cidr', value, expected: `a range that does not overlap ${vpcCidr} of ${zone}` }];
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}
