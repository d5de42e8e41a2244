/**
 * Allocates Elastic IPs from the sandbox's address block, reassociates them cleanly, and rejects releasing one in use.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AllocateAddress.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AssociateAddress.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_ReleaseAddress.html
 */
import { findUnusedElasticIp } from '../ec2/addresses.ts';
import {
  AwsError,
  ec2Response,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';
import { requireInstance } from './describe-instances.ts';
import { missingInternetGatewayFailure } from './nat-gateways.ts';

type Handler = (world: SimulatedAccount, call: AwsCall, next: NextHandler) => Promise<AwsResponse>;

const HANDLERS: Readonly<Record<string, Handler>> = {
  AllocateAddress: async (world, call, next) => {
    call.params.set('Domain', 'vpc');
    call.params.set('Address', await findUnusedElasticIp(world));
    return next(call);
  },
  AssociateAddress: associate,
  ReleaseAddress: async (world, call, next) => {
    const address = await requireAddress(world, call);
    if (xmlText(address, 'associationId') === undefined) return next(call);
    throw new AwsError('InvalidIPAddress.InUse', `Address ${xmlText(address, 'publicIp')} is in use.`);
  },
  DescribeAddresses: async (world, call, next) => {
    const answer = await next(call);
    const document = answer.document!;
    return { ...answer, document: { ...document, fields: world.natGateways.correct(document.fields) } };
  },
};

export function elasticIpEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'elastic-addresses',
    actions: Object.keys(HANDLERS).map((action) => `ec2:${action}`),
    apply: (call, next) => HANDLERS[call.action]!(world, call, next),
  };
}

/** Implements AssociateAddress. Removes the old associations first, because the emulator would keep them. */
async function associate(world: SimulatedAccount, call: AwsCall, next: NextHandler): Promise<AwsResponse> {
  const { params } = call;
  const address = await requireAddress(world, call);
  const interfaceId = targetInterface(world, params);
  await requireInternetGateway(world, interfaceId);
  const associationId = xmlText(address, 'associationId');
  if (associationId !== undefined && address['networkInterfaceId'] === interfaceId) {
    return ec2Response(call, { return: 'true', associationId });
  }
  if (associationId !== undefined && params.get('AllowReassociation') === 'false') {
    const message = `resource ${xmlText(address, 'allocationId')} is already associated with associate-id ${associationId}`;
    throw new AwsError('Resource.AlreadyAssociated', message);
  }
  const all = xmlItems(await world.read('DescribeAddresses'), 'addressesSet');
  const replaced = all.filter((each) => each['networkInterfaceId'] === interfaceId);
  for (const each of [address, ...replaced]) {
    const AssociationId = xmlText(each, 'associationId');
    if (AssociationId !== undefined) await world.emulator.ec2('DisassociateAddress', { AssociationId });
  }
  // For a primary interface, the emulator reports the instance only if the request names the instance.
  const record = world.instances.all.find(
    (each) => each.interfaceId === interfaceId && each.state !== 'terminated',
  );
  params.delete(record === undefined ? 'InstanceId' : 'NetworkInterfaceId');
  if (record !== undefined) params.set('InstanceId', record.id);
  return next(call);
}

async function requireInternetGateway(world: SimulatedAccount, interfaceId: string): Promise<void> {
  const found = await world.emulator.ec2('DescribeNetworkInterfaces', {
    'NetworkInterfaceId.1': interfaceId,
  });
  const subnetId = xmlText(xmlItems(found, 'networkInterfaceSet')[0], 'subnetId') ?? '';
  const failure = await missingInternetGatewayFailure(world, subnetId);
  if (failure !== undefined) throw new AwsError(failure.code, failure.message);
}

function targetInterface(world: SimulatedAccount, params: URLSearchParams): string {
  const interfaceId = params.get('NetworkInterfaceId');
  const record =
    interfaceId === null
      ? requireInstance(world, params.get('InstanceId') ?? '')
      : world.instances.all.find((each) => each.interfaceId === interfaceId);
  if (record?.state !== 'pending') return interfaceId ?? record?.interfaceId ?? '';
  const message = `The pending instance '${record.id}' is not in a valid state for this operation.`;
  throw new AwsError('InvalidInstanceID', message);
}

async function requireAddress(world: SimulatedAccount, { params }: AwsCall): Promise<XmlObject> {
  const id = params.get('AllocationId');
  const wanted: Record<string, string> =
    id === null ? { 'PublicIp.1': params.get('PublicIp') ?? '' } : { 'AllocationId.1': id };
  const [address] = xmlItems(await world.read('DescribeAddresses', wanted), 'addressesSet');
  if (address !== undefined) return address;
  throw new AwsError('InvalidAllocationID.NotFound', `The allocation ID '${id}' does not exist`);
}
