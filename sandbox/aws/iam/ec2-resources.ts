/**
 * Finds the existing resources on which EC2 authorizes a call.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
 */
import type { AwsCall } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { ec2ResourceKindOfId } from '../proxy/kinds.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';

/** Parameters whose ids are no resources of the call: a route's target, a rule's source, a peer, and tag values. */
const NOT_AUTHORIZED = /^CreateRoute (?!RouteTableId)| (IpPermissions|PeerVpcId|Tag)/;

export async function existingEc2Resources(
  call: AwsCall,
  emulator: Emulator,
): Promise<{ type: string; id: string }[]> {
  const named = [...call.params]
    .filter(([name]) => !NOT_AUTHORIZED.test(`${call.action} ${name}`))
    .map(([, value]) => value);
  return [...named, ...(await impliedIds(call, emulator))].flatMap((id) => {
    // A missing association has no resource, and so no tags.
    if (id === undefined) return { type: '*', id: '*' };
    const type = /^tgw-[0-9a-f]+$/.test(id) ? 'transit-gateway' : ec2ResourceKindOfId(id)?.resourceType;
    return type === undefined ? [] : { type, id };
  });
}

/** The ids of the resources that a call names only through an association or a peering connection. */
async function impliedIds({ action, params }: AwsCall, emulator: Emulator): Promise<(string | undefined)[]> {
  const list = async (describe: string, set: string) => xmlItems(await emulator.ec2(describe), set);
  const associationsOf = (item: XmlObject) => xmlItems(item, 'associationSet');
  const id = params.get('AssociationId') ?? params.get('VpcPeeringConnectionId');
  switch (action) {
    case 'DisassociateAddress': {
      const addresses = await list('DescribeAddresses', 'addressesSet');
      const found = addresses.find(({ associationId }) => associationId === id);
      return [xmlText(found, 'allocationId'), xmlText(found, 'networkInterfaceId')];
    }
    case 'DisassociateRouteTable': {
      const tables = await list('DescribeRouteTables', 'routeTableSet');
      const found = tables.flatMap(associationsOf).find((one) => one['routeTableAssociationId'] === id);
      return [xmlText(found, 'routeTableId'), xmlText(found, 'subnetId')];
    }
    case 'ReplaceNetworkAclAssociation': {
      const acls = await list('DescribeNetworkAcls', 'networkAclSet');
      const found = acls.flatMap(associationsOf).find((one) => one['networkAclAssociationId'] === id);
      return [xmlText(found, 'subnetId')];
    }
    case 'AcceptVpcPeeringConnection': {
      const peerings = await list('DescribeVpcPeeringConnections', 'vpcPeeringConnectionSet');
      const found = peerings.find(({ vpcPeeringConnectionId }) => vpcPeeringConnectionId === id);
      return [xmlText(found, 'accepterVpcInfo', 'vpcId')];
    }
    default:
      return [];
  }
}
