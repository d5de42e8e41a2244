/**
 * Gives new network interfaces only free addresses, and reports the interfaces of terminated instances as detached.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateNetworkInterface.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeleteNetworkInterface.html
 */
import { claimPrivateAddress } from '../ec2/addresses.ts';
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';

export function networkInterfaceEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'network-interfaces',
    actions: ['ec2:CreateNetworkInterface', 'ec2:DeleteNetworkInterface', 'ec2:DescribeNetworkInterfaces'],
    async apply(call, next) {
      const { params } = call;
      if (call.action === 'CreateNetworkInterface') {
        const wanted = params.get('PrivateIpAddress') ?? undefined;
        params.set(
          'PrivateIpAddress',
          await claimPrivateAddress(world, params.get('SubnetId') ?? '', wanted),
        );
        return next(call);
      }
      if (call.action === 'DeleteNetworkInterface') {
        const id = params.get('NetworkInterfaceId') ?? '';
        const found = await world.read('DescribeNetworkInterfaces', { 'NetworkInterfaceId.1': id });
        if (xmlText(xmlItems(found, 'networkInterfaceSet')[0], 'status') === 'in-use') {
          throw new AwsError('InvalidParameterValue', `Network interface '${id}' is currently in use.`);
        }
        const addresses = xmlItems(await world.emulator.ec2('DescribeAddresses'), 'addressesSet');
        for (const address of addresses.filter(({ networkInterfaceId }) => networkInterfaceId === id))
          await world.emulator.ec2('DisassociateAddress', {
            AssociationId: xmlText(address, 'associationId') ?? '',
          });
        return next(call);
      }
      const answer = await next(call);
      const document = answer.document!;
      for (const each of xmlItems(document.fields, 'networkInterfaceSet')) correctDescription(world, each);
      return { ...answer, document: { ...document, fields: world.natGateways.correct(document.fields) } };
    },
  };
}

function correctDescription(world: SimulatedAccount, each: XmlObject): void {
  const id = xmlText(each, 'networkInterfaceId') ?? '';
  const nat = world.natGateways.all.find(({ interfaceId }) => interfaceId === id);
  if (nat !== undefined) {
    Object.assign(each, { status: 'in-use', interfaceType: 'natGateway', requesterManaged: 'true' });
    each['description'] = `Interface for NAT Gateway ${nat.id}`;
    each['attachment'] = {
      attachmentId: `ela-attach-${id.slice(4)}`,
      instanceOwnerId: 'amazon-aws',
      deviceIndex: '1',
      status: 'attached',
      deleteOnTermination: 'false',
    };
    return;
  }
  const { publicIp } = world.mirror.guests.get(id) ?? {};
  if (publicIp !== undefined) {
    Object.assign(each, {
      status: 'in-use',
      interfaceType: 'network_load_balancer',
      requesterManaged: 'true',
    });
    each['association'] = { publicIp };
  }
  const instanceId = xmlText(each, 'attachment', 'instanceId');
  if (instanceId === undefined) return;
  const record = world.instances.get(instanceId);
  if (record?.state === 'terminated') {
    delete each['attachment'];
    each['status'] = 'available';
    return;
  }
  const own = record?.ownInterfaceIds.includes(id) === true;
  each['attachment'] = { ...xmlChild(each, 'attachment'), deleteOnTermination: String(own) };
}
