/**
 * Hides the availability zones and instance types that the simulated account does not offer.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstanceTypeOfferings.html
 */
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

export function instanceTypeOfferingEmulation({ profile, region }: SimulatedAccount): AwsBehaviorMiddleware {
  const isClosed = (zone: string): boolean =>
    zone.startsWith(region) && profile.closedZones.includes(zone.at(-1) ?? '-');
  return {
    name: 'offerings',
    actions: ['ec2:DescribeAvailabilityZones', 'ec2:DescribeInstanceTypeOfferings', 'ec2:CreateSubnet'],
    async apply(call, next) {
      if (call.action === 'CreateSubnet') {
        // The emulator would pick a random availability zone, which would make the offered instance types random too.
        const first = ['a', 'b'].map((letter) => region + letter).find((zone) => !isClosed(zone)) ?? '';
        const zone = call.params.get('AvailabilityZone') ?? first;
        call.params.set('AvailabilityZone', zone);
        if (!isClosed(zone)) return next(call);
        const message = `Value (${zone}) for parameter availabilityZone is invalid.`;
        throw new AwsError('InvalidParameterValue', message);
      }
      const answer = await next(call);
      const fields = answer.document?.fields ?? {};
      const set =
        call.action === 'DescribeAvailabilityZones' ? 'availabilityZoneInfo' : 'instanceTypeOfferingSet';
      const available = xmlItems(fields, set).filter((each) => {
        const zone = xmlText(each, 'zoneName') ?? xmlText(each, 'location') ?? '';
        const type = xmlText(each, 'instanceType') ?? '';
        return !isClosed(zone) && profile.notOffered[zone.at(-1) ?? '']?.test(type) !== true;
      });
      fields[set] = { item: available };
      return answer;
    },
  };
}
