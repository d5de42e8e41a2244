/** What AWS offers in a region to this account, asked while planning: not when half of a zone stands. */
import { loadEc2, type AwsClients } from '../connections/aws.ts';
import { InvalidInput, type InputIssue } from '../domain/errors.ts';
import { everything } from '../domain/pages.ts';

const {
  DescribeAvailabilityZonesCommand,
  paginateDescribeInstanceTypeOfferings,
  paginateDescribeInstanceTypes,
} = loadEc2();

type Ec2 = Pick<AwsClients, 'ec2'>;

interface Offer {
  /** Availability zones in which machines of the type can be had, in the order of their names. */
  readonly zones: readonly string[];
  readonly architectures: readonly string[];
  /** NVMe disks come with it. */
  readonly hasDisks: boolean;
}

/** A machine that somebody wants, and where its type is written. */
export interface WantedMachine {
  readonly path: string;
  readonly instanceType: string;
  /** Any that has the type without it. */
  readonly availabilityZone?: string;
  readonly ephemeral?: true;
}

/** Names of the availability zones that this account can use. @throws {InvalidInput} where there is none */
export async function availabilityZones({ ec2 }: Ec2): Promise<string[]> {
  const Filters = [
    { Name: 'zone-type', Values: ['availability-zone'] },
    { Name: 'state', Values: ['available'] },
  ];
  const { AvailabilityZones = [] } = await ec2.send(new DescribeAvailabilityZonesCommand({ Filters }));
  if (AvailabilityZones.length > 0) return AvailabilityZones.map(({ ZoneName = '' }) => ZoneName).toSorted();
  const region = await ec2.config.region();
  const expected =
    'a region in which this account can use an availability zone: switch it on, or take another';
  throw new InvalidInput('the context', [{ path: 'aws.region', value: region, expected }]);
}

/** What is offered of some instance types; one that the region does not have is not in it. */
async function offersOf(
  { ec2: client }: Ec2,
  types: readonly string[],
  usable: readonly string[],
): Promise<Map<string, Offer>> {
  const Filters = [{ Name: 'instance-type', Values: [...new Set(types)] }];
  const places = { LocationType: 'availability-zone' as const, Filters };
  const [offerings, known] = await Promise.all([
    everything(
      paginateDescribeInstanceTypeOfferings({ client }, places),
      (page) => page.InstanceTypeOfferings,
    ),
    everything(paginateDescribeInstanceTypes({ client }, { Filters }), (page) => page.InstanceTypes),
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
 * Where machines can be had.
 *
 * @param architecture of the image that they shall boot from, where that is known
 * @param usable availability zones, as `availabilityZones` gives them; asked for where they are not known yet
 * @returns an availability zone for each
 * @throws {InvalidInput} naming each type that is not offered there, or is for another architecture
 */
export async function placeMachines(
  aws: Ec2,
  what: string,
  architecture: string | undefined,
  machines: readonly WantedMachine[],
  usable?: readonly string[],
): Promise<string[]> {
  const types = machines.map(({ instanceType }) => instanceType);
  const offers = await offersOf(aws, types, usable ?? (await availabilityZones(aws)));
  const issues = new Map<string, InputIssue>();
  const places = machines.map((machine) => {
    const { path, instanceType, availabilityZone } = machine;
    const offer = offers.get(instanceType);
    const expected = whyNot(machine, offer, architecture);
    // Ten workers of a pool are wrong once.
    if (expected !== undefined) issues.set(`${path} ${expected}`, { path, value: instanceType, expected });
    return availabilityZone ?? offer?.zones[0] ?? '';
  });
  if (issues.size > 0) throw new InvalidInput(what, [...issues.values()]);
  return places;
}

function whyNot(
  { instanceType: type, availabilityZone: zone, ephemeral }: WantedMachine,
  offer: Offer | undefined,
  architecture: string | undefined,
): string | undefined {
  if (offer === undefined || offer.zones.length === 0) return 'an instance type that this region has';
  if (architecture !== undefined && !offer.architectures.includes(architecture))
    return `a type for ${architecture}, as the image is: ${type} is for ${offer.architectures.join(', ')}`;
  if (ephemeral && !offer.hasDisks)
    return 'a type with NVMe disks, which "ephemeral" asks for, e.g. m6id.large';
  if (zone === undefined || offer.zones.includes(zone)) return undefined;
  return `a type that ${zone} has: ${type} is offered in ${offer.zones.join(', ')}`;
}
