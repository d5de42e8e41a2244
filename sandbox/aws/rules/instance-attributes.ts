/**
 * Keeps instance attributes in sync with their copies on the primary network interface and in the proxy's record.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_ModifyInstanceAttribute.html
 */
import { AwsError, ec2Response, parseListParameter, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlText } from '../proxy/xml.ts';
import { requireInstance } from './describe-instances.ts';

export function instanceAttributeEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'instance-attributes',
    actions: ['ec2:ModifyInstanceAttribute', 'ec2:DescribeInstanceAttribute'],
    async apply(call, next) {
      const { params } = call;
      const record = requireInstance(world, params.get('InstanceId') ?? '');
      if (call.action === 'DescribeInstanceAttribute') return next(call);
      const userData = params.get('UserData.Value');
      if (userData !== null && record.state !== 'stopped') {
        throw new AwsError(
          'IncorrectInstanceState',
          `The instance '${record.id}' is not in the 'stopped' state.`,
        );
      }
      const check = params.get('SourceDestCheck.Value');
      if (check !== null) {
        const NetworkInterfaceId = record.interfaceId;
        await world.emulator.ec2('ModifyNetworkInterfaceAttribute', {
          NetworkInterfaceId,
          'SourceDestCheck.Value': check,
        });
      }
      const groups = parseListParameter(params, 'GroupId');
      if (groups.length > 0) {
        const ids = Object.fromEntries(groups.map((id, i) => [`SecurityGroupId.${i + 1}`, id]));
        const NetworkInterfaceId = record.interfaceId;
        await world.emulator.ec2('ModifyNetworkInterfaceAttribute', { NetworkInterfaceId, ...ids });
        return ec2Response(call, { return: 'true' });
      }
      const behavior = params.get('InstanceInitiatedShutdownBehavior.Value');
      if (behavior === null) return next(call);
      record.shutdownBehavior = behavior === 'terminate' ? 'terminate' : 'stop';
      params.set('Attribute', 'instanceInitiatedShutdownBehavior');
      params.set('Value', behavior);
      return next(call);
    },
  };
}

/** The raw user data of an instance, decoded. */
export async function userDataOf(
  world: SimulatedAccount,
  instanceId: string,
): Promise<Uint8Array | undefined> {
  const found = await world.emulator.ec2('DescribeInstanceAttribute', {
    InstanceId: instanceId,
    Attribute: 'userData',
  });
  const text = xmlText(found, 'userData', 'value');
  return text === undefined ? undefined : Buffer.from(text, 'base64');
}
