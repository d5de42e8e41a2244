/**
 * Removes a subnet's associations with its route table and network ACL when the subnet is deleted.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeleteSubnet.html
 */
import type { AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

/** No call deletes an ACL association, so those that the emulator keeps for deleted subnets are hidden. */
export const aclAssociationEmulation = (world: SimulatedAccount): AwsBehaviorMiddleware => ({
  name: 'acl-associations',
  actions: ['ec2:DescribeNetworkAcls'],
  async apply(call, next) {
    const answer = await next(call);
    const subnets = xmlItems(await world.emulator.ec2('DescribeSubnets'), 'subnetSet');
    const existing = new Set(subnets.map(({ subnetId }) => subnetId));
    for (const acl of xmlItems(answer.document?.fields, 'networkAclSet'))
      acl['associationSet'] = {
        item: xmlItems(acl, 'associationSet').filter(({ subnetId }) => existing.has(subnetId)),
      };
    return answer;
  },
});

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
