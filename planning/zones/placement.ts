/** Validates where a zone is placed: its availability zones, instance types and address ranges. */
import { InvalidInput } from '../../domain/errors.ts';
import { zoneAddressesFromSpec, initialMachines } from '../../domain/zone/layout/layout.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { listAvailabilityZones, chooseAvailabilityZones } from '../account/offers.ts';
import { cidrsOverlap, parseCidr } from '../../domain/network/cidr.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { initialWorkerSlots } from '../../domain/zone/layout/pool-slots.ts';
import { poolSettingsOf } from '../../domain/zone/layout/pool-settings.ts';

/** @throws {InvalidInput} listing the availability zones and instance types that this account cannot use */
export async function assertPlacementAvailable(
  aws: Pick<AwsClients, 'ec2'>,
  file: string,
  spec: ZoneSpec,
  architecture: string | undefined,
): Promise<void> {
  const usable = await listAvailabilityZones(aws);
  const expected = `an availability zone that this account can use: ${usable.join(', ')}`;
  const missing = spec.availabilityZones.flatMap((value, at) =>
    usable.includes(value) ? [] : [{ path: `availabilityZones[${at}]`, value, expected }],
  );
  if (missing.length > 0) throw new InvalidInput(file, missing);
  const pools = new Map(initialWorkerSlots(spec)?.map(({ slot, pool }) => [slot, pool]));
  const machines = initialMachines(spec).map((machine) => {
    const { role, slot } = machine;
    return { ...machine, path: `${role === 'worker' ? `workers[${pools.get(slot)}]` : role}.instanceType` };
  });
  const ofEmptyPools = spec.workers.flatMap((pool, at) =>
    pool.count > 0
      ? []
      : [
          {
            ...poolSettingsOf(spec, pool),
            instanceType: pool.instanceType,
            path: `workers[${at}].instanceType`,
          },
        ],
  );
  await chooseAvailabilityZones(aws, file, architecture, [...machines, ...ofEmptyPools], usable);
}

/**
 * Checks that a new zone's address ranges do not overlap those of the environment's other zones, which might be peered
 * with it later. Only the ranges for non-EC2 `hosts` can overlap each other, as they do during an upgrade.
 *
 * @throws {InvalidInput} if one zone's VPC overlaps another zone's VPC or `hosts` range
 */
export function assertNoCidrOverlap(file: string, spec: ZoneSpec, others: readonly ZoneManifest[]): void {
  const own = zoneAddressesFromSpec(spec).vpcCidr;
  const issues = others.flatMap(({ zone, state, spec: other }) => {
    if (state === 'destroyed' || other.zone === spec.zone) return [];
    const { vpcCidr } = zoneAddressesFromSpec(other);
    return [
      { path: 'network.cidr', value: own, theirs: vpcCidr, whose: zone },
      { path: 'network.cidr', value: own, theirs: other.hosts?.cidr, whose: `the hosts of ${zone}` },
      { path: 'hosts.cidr', value: spec.hosts?.cidr, theirs: vpcCidr, whose: zone },
    ].flatMap(({ path, value, theirs, whose }) =>
      value !== undefined && theirs !== undefined && cidrsOverlap(parseCidr(value), parseCidr(theirs))
        ? [{ path, value, expected: `a range that does not overlap ${theirs} of ${whose}` }]
        : [],
    );
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}
