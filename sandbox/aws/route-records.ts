/** Reads the emulator's route tables as a part of the model of the network. Pure. */
import type { RouteModel, RouteTableModel } from '../network/model.ts';
import { itemsOf, need, textOf, type XmlObject } from './xml.ts';

export function routeTableModel(table: XmlObject): RouteTableModel {
  const routes = itemsOf(table, 'routeSet').flatMap((route): RouteModel[] => {
    const destination = textOf(route, 'destinationCidrBlock');
    const target = routeTarget(route);
    return destination === undefined || target === undefined ? [] : [{ destination, target }];
  });
  return { id: need(table, 'routeTableId'), vpcId: need(table, 'vpcId'), routes };
}

function routeTarget(route: XmlObject): RouteModel['target'] | undefined {
  const gateway = textOf(route, 'gatewayId');
  if (gateway === 'local') return undefined;
  if (textOf(route, 'state') === 'blackhole') return { kind: 'blackhole' };
  if (gateway?.startsWith('igw-') === true) return { kind: 'internet-gateway' };
  const nat = textOf(route, 'natGatewayId');
  if (nat !== undefined) return { kind: 'nat-gateway', id: nat };
  const id = textOf(route, 'networkInterfaceId');
  return id === undefined ? { kind: 'blackhole' } : { kind: 'interface', id };
}
