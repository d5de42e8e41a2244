/**
 * Removes a subnet's route table association when the subnet is deleted.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeleteSubnet.html
 */
import type { AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

export function subnetEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'subnets',
    actions: ['ec2:DeleteSubnet'],
    async apply(call, next) {
      const id = call.params.get('SubnetId') ?? '';
      const answer = await next(call);
      const found = await world.emulator.ec2('DescribeRouteTables', {
        'Filter.1.Name': 'association.subnet-id',
        'Filter.1.Value.1': id,
      });
      const associations = xmlItems(found, 'routeTableSet').flatMap((table) =>
        xmlItems(table, 'associationSet'),
      );
      for (const each of associations.filter((one) => one['subnetId'] === id)) {
        const AssociationId = xmlText(each, 'routeTableAssociationId') ?? '';
        await world.emulator.ec2('DisassociateRouteTable', { AssociationId });
      }
      return answer;
    },
  };
}
