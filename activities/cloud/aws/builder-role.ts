/** Reads the IAM role that all builders share. */
import {
  GetInstanceProfileCommand,
  GetRoleCommand,
  ListRolePoliciesCommand,
  type IAMClient,
} from '@aws-sdk/client-iam';
import { builderRoleName } from '../../../domain/resources/builder-policy.ts';
import type { Owner } from '../../../domain/resources/resource.ts';
import { undefinedIfNotFound } from './errors.ts';

export type BakeOwner = Pick<Owner, 'environment' | 'operation'>;

export const policyName = ({ environment, operation }: BakeOwner): string => `${environment},${operation}`;

export const roleNameOf = async (iam: IAMClient): Promise<string> =>
  builderRoleName(await iam.config.region());

/** Returns `undefined` if the account has no role for builders. IAM would then deny the request to list the policies. */
export async function listPolicies(iam: IAMClient, abortSignal: AbortSignal): Promise<string[] | undefined> {
  const RoleName = await roleNameOf(iam);
  const profile = new GetInstanceProfileCommand({ InstanceProfileName: RoleName });
  const found = await undefinedIfNotFound(iam.send(profile, { abortSignal }));
  if (found?.InstanceProfile?.Roles?.[0]?.RoleName !== RoleName) return undefined;
  return (await iam.send(new ListRolePoliciesCommand({ RoleName }), { abortSignal })).PolicyNames ?? [];
}

/** The inline policies of a role share 10,240 characters, which is room for twice as many policies. */
const MAX_POLICIES = 5;

/** Returns the builders' instance profile, or `undefined` if this bake needs a role of its own. */
export async function findBuilderProfile(
  iam: IAMClient,
  permissionsBoundary: string | undefined,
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
