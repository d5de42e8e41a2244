/** Checks which availability zones and instance types the account can use, so that a plan fails before any launch. */
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PoolSettings } from '../../domain/resources/instance-pool-settings.ts';

const {
  DescribeAvailabilityZonesCommand,
  paginateDescribeInstanceTypeOfferings,
  paginateDescribeInstanceTypes,
} = loadEc2Sdk();

type Ec2 = Pick<AwsClients, 'ec2'>;

interface Offer {
  /** Availability zones that offer the instance type, sorted by name. */
  readonly zones: readonly string[];
  readonly architectures: readonly string[];
  /** The type has NVMe instance storage. */
  readonly hasDisks: boolean;
}

/** A machine that a plan wants to launch. `path` is where the user's file specifies its instance type. */
export interface RequestedMachine extends Pick<PoolSettings, 'spot' | 'otherTypes'> {
  readonly path: string;
  readonly instanceType: string;
  /** The required availability zone. Default: any that offers the instance type. */
  readonly availabilityZone?: string;
  readonly ephemeral?: true;
}

/** Lists the availability zones that this account can use. @throws {InvalidInput} if there are none */
export async function listAvailabilityZones({ ec2 }: Ec2): Promise<string[]> {
  const Filters = [
    { Name: 'zone-type', Values: ['availability-zone'] },
    { Name: 'state', Values: ['available'] },
  ];
  const { AvailabilityZones = [] } = await ec2.send(new DescribeAvailabilityZonesCommand({ Filters }));
  if (AvailabilityZones.length > 0) return AvailabilityZones.map(({ ZoneName = '' }) => ZoneName).toSorted();
  const region = await ec2.config.region();
  const expected =
    'a region in which this account can use an availability zone: enable this region, or choose another';
  throw new InvalidInput('the context', [{ path: 'aws.region', value: region, expected }]);
}

/** Describes instance types. A type that the region does not offer is absent from the result. */
async function offersOf(
  { ec2: client }: Ec2,
  types: readonly string[],
  usable: readonly string[],
): Promise<Map<string, Offer>> {
  const Filters = [{ Name: 'instance-type', Values: [...new Set(types)] }];
  const places = { LocationType: 'availability-zone' as const, Filters };
  const [offerings, known] = await Promise.all([
    collectPages(
      paginateDescribeInstanceTypeOfferings({ client }, places),
      (page) => page.InstanceTypeOfferings,
    ),
    collectPages(paginateDescribeInstanceTypes({ client }, { Filters }), (page) => page.InstanceTypes),
  ]);
  const zonesOf = (type: string): string[] =>
    offerings.flatMap(({ InstanceType, Location = '' }) => (InstanceType === type ? [Location] : []));
  return new Map(
    known.map(({ InstanceType = '', ProcessorInfo, InstanceStorageInfo }) => [
      InstanceType,
      {
        zones: usable.filter((zone) => zonesOf(InstanceType).includes(zone)),
        architectures: ProcessorInfo?.SupportedArchitectures ?? [],
        hasDisks: (InstanceStorageInfo?.NvmeSupport ?? 'unsupported') !== 'unsupported',
      },
    ]),
  );
}

/**
 * Validates the machines' instance types and chooses their availability zones.
 *
 * @param architecture the architecture of their image, if known
 * @param usable the result of `availabilityZones`; queried if omitted
 * @returns one availability zone per machine
 * @throws {InvalidInput} listing each type that is not offered or has the wrong architecture
 */
export async function chooseAvailabilityZones(
  aws: Ec2,
  what: string,
  architecture: string | undefined,
  machines: readonly RequestedMachine[],
  usable?: readonly string[],
): Promise<string[]> {
  const all = [...machines, ...machines.flatMap(alternativesOf)];
  const types = all.map(({ instanceType }) => instanceType);
  const offers = await offersOf(aws, types, usable ?? (await listAvailabilityZones(aws)));
  const issues = new Map<string, InputIssue>();
  const places = all.map((machine) => {
    const { path, instanceType, availabilityZone } = machine;
    const offer = offers.get(instanceType);
    const expected = unmetRequirement(machine, offer, architecture);
    // Report a problem once per pool rather than once per machine.
    if (expected !== undefined) issues.set(`${path} ${expected}`, { path, value: instanceType, expected });
    return availabilityZone ?? offer?.zones[0] ?? '';
  });
  if (issues.size > 0) throw new InvalidInput(what, [...issues.values()]);
  return places.slice(0, machines.length);
}

/** The other types of a pool. A launch skips a type that its availability zone does not offer. */
const alternativesOf = ({ path, spot, otherTypes = [], ephemeral }: RequestedMachine): RequestedMachine[] =>
  (spot?.instanceTypes.slice(1) ?? otherTypes).map((instanceType) => ({
    path: path.replace(/instanceType$/, spot ? 'spot.instanceTypes' : 'instanceTypes'),
    instanceType,
    ...(ephemeral && { ephemeral }),
  }));

function unmetRequirement(
  { instanceType: type, availabilityZone: zone, ephemeral }: RequestedMachine,
  offer: Offer | undefined,
  architecture: string | undefined,
): string | undefined {
  if (offer === undefined || offer.zones.length === 0) return 'an instance type that this region offers';
  if (architecture !== undefined && !offer.architectures.includes(architecture))
    return `an instance type for ${architecture}, the image's architecture: ${type} is for ${offer.architectures.join(', ')}`;
  if (ephemeral && !offer.hasDisks)
    return 'an instance type with NVMe disks, which "ephemeral" requires, e.g. m6id.large';
  if (zone === undefined || offer.zones.includes(zone)) return undefined;
  return `an instance type that ${zone} offers: ${type} is offered in ${offer.zones.join(', ')}`;
}
