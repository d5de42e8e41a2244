/**
 * Gives a bake its rights through the role that all builders share. EC2 refuses a new instance profile for some
 * seconds, whereas a new policy takes effect while the builder boots.
 */
import {
  DeleteRolePolicyCommand,
  GetInstanceProfileCommand,
  GetRoleCommand,
  ListRolePoliciesCommand,
  PutRolePolicyCommand,
  type IAMClient,
} from '@aws-sdk/client-iam';
import { BUILDER_POLICY_STEP, builderRoleName } from '../../domain/resources/builder-policy.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { TAG_PREFIX, type Owner } from '../../domain/resources/resource.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { ignoreNotFound, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { isInSweepScope, toLeftoverResource } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { RoleSettings } from './role-handlers.ts';

export type BakeOwner = Pick<Owner, 'environment' | 'operation'>;

const policyName = ({ environment, operation }: BakeOwner): string => `${environment},${operation}`;

function tagsOfName(name: string): Record<string, string> {
  const [environment = '', ...operation] = name.split(',');
  return {
    [`${TAG_PREFIX}environment`]: environment,
    [`${TAG_PREFIX}operation`]: operation.join(','),
    [`${TAG_PREFIX}step`]: BUILDER_POLICY_STEP,
  };
}

const roleNameOf = async (iam: IAMClient): Promise<string> => builderRoleName(await iam.config.region());

/** Returns `undefined` if the account has no role for builders. A worker may then not list its policies either. */
async function listPolicies(iam: IAMClient, abortSignal: AbortSignal): Promise<string[] | undefined> {
  const RoleName = await roleNameOf(iam);
  const profile = new GetInstanceProfileCommand({ InstanceProfileName: RoleName });
  const found = await undefinedIfNotFound(iam.send(profile, { abortSignal }));
  if (found?.InstanceProfile?.Roles?.[0]?.RoleName !== RoleName) return undefined;
  return (await iam.send(new ListRolePoliciesCommand({ RoleName }), { abortSignal })).PolicyNames ?? [];
}

/** The inline policies of a role share 10,240 characters, which is room for twice as many. */
const MAX_POLICIES = 5;

/** Returns the builders' instance profile, or `undefined` if this bake needs a role of its own. */
export async function findBuilderProfile(
  iam: IAMClient,
  { permissionsBoundary }: RoleSettings,
  owner: BakeOwner,
  abortSignal: AbortSignal,
): Promise<string | undefined> {
  if (!/^[\w+=,.@-]{1,128}$/.test(policyName(owner))) return undefined;
  const policies = await listPolicies(iam, abortSignal);
  if (policies === undefined || policies.length >= MAX_POLICIES) return undefined;
  const RoleName = await roleNameOf(iam);
  const { Role } = await iam.send(new GetRoleCommand({ RoleName }), { abortSignal });
  // Another boundary may not cover this environment's bucket.
  return Role?.PermissionsBoundary?.PermissionsBoundaryArn === permissionsBoundary ? RoleName : undefined;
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
