/**
 * Returns the machine's console output.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_GetConsoleOutput.html
 */
import { ec2Response, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { requireInstance } from './describe-instances.ts';

export function consoleOutputEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'console-output',
    actions: ['ec2:GetConsoleOutput'],
    async apply(call) {
      const record = requireInstance(world, call.params.get('InstanceId') ?? '');
      const text = await world.instances.console(record);
      const output = Buffer.from(text).toString('base64');
      return ec2Response(call, { instanceId: record.id, timestamp: new Date().toISOString(), output });
    },
  };
}
