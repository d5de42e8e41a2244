/**
 * Gives a bake its rights through the role that all builders share. EC2 refuses a new instance profile for some
 * seconds, whereas a new policy takes effect while the builder boots.
 */
import { DeleteRolePolicyCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { BUILDER_POLICY_STEP } from '../../domain/resources/builder-policy.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { ignoreNotFound } from '../cloud/aws/errors.ts';
import { isInSweepScope, toLeftoverResource } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import { listPolicies, policyName, roleNameOf } from '../cloud/aws/builder-role.ts';

function tagsOfName(name: string): Record<string, string> {
  const [environment = '', ...operation] = name.split(',');
  return {
    [`${TAG_PREFIX}environment`]: environment,
    [`${TAG_PREFIX}operation`]: operation.join(','),
    [`${TAG_PREFIX}step`]: BUILDER_POLICY_STEP,
  };
}

export const builderPolicyHandler = ({
  iam,
}: Pick<WorkerAwsClients, 'iam'>): ResourceHandler<PlanOf<'builder-policy'>, RefOf<'builder-policy'>> => ({
  async describe(_plan, { owner, signal }) {
    const id = policyName(owner);
    const exists = (await listPolicies(iam, signal))?.includes(id) ?? false;
    return exists ? [{ ref: { id }, owned: true, attempt: 0, mismatch: [] }] : [];
  },

  async create({ vpcId, statements }, { owner, signal }) {
    // The statement for KMS keeps its own condition, which allows only what S3 does for an allowed request.
    const Condition = { StringEquals: { 'aws:Ec2InstanceSourceVpc': vpcId } };
    const Statement = statements.map((statement) => ({ Condition, ...statement }));
    const command = new PutRolePolicyCommand({
      RoleName: await roleNameOf(iam),
      PolicyName: policyName(owner),
      PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
    await iam.send(command, { abortSignal: signal });
    return { id: policyName(owner) };
  },

  async remove({ id }, _plan, { signal }) {
    const command = new DeleteRolePolicyCommand({ RoleName: await roleNameOf(iam), PolicyName: id });
    await ignoreNotFound(iam.send(command, { abortSignal: signal }));
  },

  async leftovers(scope, { signal }) {
    if ('zone' in scope) return [];
    return ((await listPolicies(iam, signal)) ?? [])
      .filter((id) => isInSweepScope(scope, tagsOfName(id)))
      .map((id) => toLeftoverResource({ id }, tagsOfName(id)));
  },
});
