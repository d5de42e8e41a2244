/**
 * Simulates IAM's eventual consistency: a role that was just removed from its instance profile still counts as in use.
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_DeleteRole.html: DeleteConflict
 */
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

export function detachedIamRoleEmulation({ delays }: SimulatedAccount): AwsBehaviorMiddleware {
  const until = new Map<string, number>();
  return {
    name: 'detached-roles',
    actions: ['iam:RemoveRoleFromInstanceProfile', 'iam:DeleteInstanceProfile', 'iam:DeleteRole'],
    async apply(call, next) {
      const names = ['InstanceProfileName', 'RoleName'].flatMap((name) => {
        const value = call.params.get(name);
        return value === null ? [] : [`${name} ${value}`];
      });
      if (call.action !== 'RemoveRoleFromInstanceProfile') {
        if (names.every((name) => (until.get(name) ?? 0) <= Date.now())) return next(call);
        const message = 'Cannot delete entity, must remove roles from instance profile first.';
        throw new AwsError('DeleteConflict', message, 409);
      }
      const answer = await next(call);
      for (const name of names) until.set(name, Date.now() + delays.detachedMs);
      return answer;
    },
  };
}
