/** Converts a VPC's route tables into kernel routes, resolving each target to its current next hop. */
import { cidrContains } from './addresses.ts';
import type { NatGatewayModel, NetworkModel, RouteModel, RouteTableModel, VpcModel } from './model.ts';
import {
  INTERNET_LINK,
  linkNameForEni,
  internetLinkAddresses,
  linkNameForNatGateway,
  routingTableNumber,
} from './names.ts';
import type { ReversibleIpCommand } from './plan.ts';

/** The VPC's available NAT gateways whose subnet has a route to the internet gateway. */
export function activeNatGateways(model: NetworkModel, vpc: VpcModel): readonly NatGatewayModel[] {
  if (!vpc.internetGateway) return [];
  const subnets = new Map(
    model.subnets.filter((subnet) => subnet.vpcId === vpc.id).map((subnet) => [subnet.id, subnet]),
  );
  return model.natGateways.filter((gateway) => {
    const table = model.routeTables.find((each) => each.id === subnets.get(gateway.subnetId)?.routeTableId);
    return (
      gateway.available && (table?.routes.some((route) => route.target.kind === 'internet-gateway') ?? false)
    );
  });
}

/** Converts one VPC route table into `ip route` commands. */
export function renderRouteTable(
  model: NetworkModel,
  vpc: VpcModel,
  table: RouteTableModel,
  gateways: readonly NatGatewayModel[],
): ReversibleIpCommand[] {
  const number = `table ${routingTableNumber(table.id)}`;
  // The local route always wins inside the VPC, so a route within its blocks would never be taken.
  const routes = table.routes.filter(
    ({ destination }) => !vpc.cidrs.some((cidr) => cidrContains(cidr, destination)),
  );
  return routes.map((each) => {
    const hop = nextHop(model, vpc, each, gateways);
    return ipRouteReplaceCommand(
      hop === undefined ? `blackhole ${each.destination}` : `${each.destination} ${hop}`,
      number,
      each.destination,
    );
  });
}

/** A route's next hop, or undefined if its target is deleted, unavailable or detached. */
function nextHop(
  model: NetworkModel,
  vpc: VpcModel,
  { target }: RouteModel,
  gateways: readonly NatGatewayModel[],
): string | undefined {
  switch (target.kind) {
    case 'internet-gateway':
      return vpc.internetGateway
        ? `via ${internetLinkAddresses(vpc.id).internet} dev ${INTERNET_LINK} onlink`
        : undefined;
    case 'private-network':
      return `via ${internetLinkAddresses(vpc.id).internet} dev ${INTERNET_LINK} onlink`;
    case 'nat-gateway':
      if (!gateways.some((gateway) => gateway.id === target.id)) return undefined;
      return `via ${internetLinkAddresses(target.id).internet} dev ${linkNameForNatGateway(target.id)} onlink`;
    case 'interface': {
      const nic = model.interfaces.find((each) => each.id === target.id && each.vpcId === vpc.id);
      return nic && `via ${nic.privateIp} dev ${linkNameForEni(nic.id)} onlink`;
    }
    case 'blackhole':
      return undefined;
  }
}

/** A step that adds a route, replacing any route with the same destination. */
export function ipRouteReplaceCommand(text: string, table: string, destination: string): ReversibleIpCommand {
  return { add: `route replace ${text} ${table}`, remove: `route del ${destination} ${table}` };
}
