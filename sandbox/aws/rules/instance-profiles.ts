/**
 * Simulates IAM's eventual consistency: RunInstances briefly rejects an instance profile that is new or just got its role.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/troubleshoot_general.html#troubleshoot_general_eventual-consistency
 */
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild } from '../proxy/xml.ts';

export function instanceProfileEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  const changedAt = new Map<string, number>();
  return {
    name: 'instance-profiles',
    actions: ['iam:CreateInstanceProfile', 'iam:AddRoleToInstanceProfile', 'ec2:RunInstances'],
    async apply(call, next) {
      if (call.service === 'iam') {
        const answer = await next(call);
        changedAt.set(call.params.get('InstanceProfileName') ?? '', Date.now());
        return answer;
      }
      // EC2 takes an empty name as no profile. Packer sends one.
      if (call.params.get('IamInstanceProfile.Name') === '') call.params.delete('IamInstanceProfile.Name');
      const given = call.params.get('IamInstanceProfile.Name') ?? call.params.get('IamInstanceProfile.Arn');
      if (given === null) return next(call);
      const name = given.split('/').at(-1) ?? '';
      const age = Date.now() - (changedAt.get(name) ?? 0);
      if (age < world.delays.iamMs || !(await hasRole(world, name))) throw invalidProfileError(given);
      return next(call);
    },
  };
}

async function hasRole(world: SimulatedAccount, name: string): Promise<boolean> {
  try {
    const found = await world.emulator.query('iam', 'GetInstanceProfile', { InstanceProfileName: name });
    return xmlItems(xmlChild(found, 'InstanceProfile'), 'Roles').length > 0;
  } catch (error) {
    if (error instanceof AwsError && error.code === 'NoSuchEntity') return false;
    throw error;
  }
}

function invalidProfileError(given: string): AwsError {
  const [field, noun] = given.startsWith('arn:') ? ['arn', 'ARN'] : ['name', 'name'];
  const parameter = `parameter iamInstanceProfile.${field}`;
  return new AwsError(
    'InvalidParameterValue',
    `Value (${given}) for ${parameter} is invalid. Invalid IAM Instance Profile ${noun}`,
  );
}
