import { isDeepStrictEqual } from 'node:util';
import {
  AddRoleToInstanceProfileCommand,
  CreateInstanceProfileCommand,
  CreateRoleCommand,
  DeleteInstanceProfileCommand,
  DeleteRoleCommand,
  DeleteRolePolicyCommand,
  GetInstanceProfileCommand,
  GetRoleCommand,
  GetRolePolicyCommand,
  ListInstanceProfilesCommand,
  ListRolesCommand,
  ListRoleTagsCommand,
  PutRolePolicyCommand,
  RemoveRoleFromInstanceProfileCommand,
  type InstanceProfile,
  type Role,
} from '@aws-sdk/client-iam';
import pMap from 'p-map';
import { ec2Principal } from '../../domain/aws/partitions.ts';
import { allPages } from '../../connections/pagination.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { ignoreIamNotFound, ignoreNotFound, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import {
  toFoundResource,
  isInSweepScope,
  missingComponentsField,
  toLeftoverResource,
  requireAwsResponseField,
  toAwsTagList,
  tagsOf,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'role'>;

/** IAM path of the roles and instance profiles that zonewright creates. Cleanup and IAM policies select by it. */
export const IAM_PATH = '/zonewright/';
const POLICY_NAME = 'zonewright';

const trustPolicy = (region: string) => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { Service: ec2Principal(region) }, Action: 'sts:AssumeRole' }],
});

const policyOf = (plan: Plan) => ({
  Version: '2012-10-17',
  // A zone manifest names load balancers with "*/*" until the zone's next update. Only EC2 documents that form.
  Statement: plan.statements.map((one) => ({
    ...one,
    Resource: one.Resource.map((arn) => arn.replace(/(:elasticloadbalancing:[^:]*:[^:]*:\*)\/\*$/, '$1')),
  })),
});

export interface RoleSettings {
  /** ARN of the permissions boundary for new roles. Set it if the Temporal workers' IAM policy requires one. */
  readonly permissionsBoundary?: string | undefined;
}

/** Handler for IAM roles. `complete` adds the inline policy. An existing role with another policy is not reused. */
export function roleHandler(
  { iam }: Pick<WorkerAwsClients, 'iam'>,
  { permissionsBoundary: PermissionsBoundary }: RoleSettings = {},
): ResourceHandler<Plan, RefOf<'role'>> {
  const getRole = async (RoleName: string, signal: AbortSignal): Promise<Role | undefined> =>
    (await undefinedIfNotFound(iam.send(new GetRoleCommand({ RoleName }), { abortSignal: signal })))?.Role;
  const getPolicy = async (RoleName: string, signal: AbortSignal): Promise<unknown> => {
    const command = new GetRolePolicyCommand({ RoleName, PolicyName: POLICY_NAME });
    const answer = await undefinedIfNotFound(iam.send(command, { abortSignal: signal }));
    return answer && parseDocument(answer.PolicyDocument);
  };
  const putPolicy = async (ref: RefOf<'role'>, plan: Plan, signal: AbortSignal): Promise<RefOf<'role'>> => {
    // IAM rejects a policy without statements.
    if (plan.statements.length === 0) return ref;
    const command = new PutRolePolicyCommand({
      RoleName: plan.roleName,
      PolicyName: POLICY_NAME,
      PolicyDocument: JSON.stringify(policyOf(plan)),
    });
    await iam.send(command, { abortSignal: signal });
    return ref;
  };
  return {
    async describe(plan, { owner, signal }) {
      const role = await getRole(plan.roleName, signal);
      if (!role) return [];
      const policy = await getPolicy(plan.roleName, signal);
      const trust = trustPolicy(await iam.config.region());
      const planned = plain(policyOf(plan));
      // Until that update, the role itself can have either form.
      const accepted = [undefined, planned, plain({ ...policyOf(plan), Statement: plan.statements })];
      const found = toFoundResource(owner, role.Tags, roleRefOf(role), {
        path: [role.Path, IAM_PATH],
        'trust policy': [isDeepStrictEqual(parseDocument(role.AssumeRolePolicyDocument), trust), true],
        policy: accepted.some((one) => isDeepStrictEqual(policy, one)) ? [1, 1] : [policy, planned],
      });
      return [
        {
          ...found,
          ...missingComponentsField(policy === undefined && plan.statements.length > 0 ? ['its policy'] : []),
        },
      ];
    },

    async create(plan, { tags, signal }) {
      const command = new CreateRoleCommand({
        RoleName: plan.roleName,
        Path: IAM_PATH,
        AssumeRolePolicyDocument: JSON.stringify(trustPolicy(await iam.config.region())),
        PermissionsBoundary,
        Tags: toAwsTagList(tags),
      });
      const { Role } = await iam.send(command, { abortSignal: signal });
      return roleRefOf(requireAwsResponseField(Role, 'Role'));
    },

    complete: (ref, plan, { signal }) => putPolicy(ref, plan, signal),

    amend: (ref, plan, _former, { signal }) => putPolicy(ref, plan, signal),

    async remove({ roleName: RoleName }, _plan, { signal }) {
      const reread = () => getRole(RoleName, signal);
      const policy = new DeleteRolePolicyCommand({ RoleName, PolicyName: POLICY_NAME });
      await ignoreIamNotFound(iam.send(policy, { abortSignal: signal }), reread);
      await ignoreIamNotFound(iam.send(new DeleteRoleCommand({ RoleName }), { abortSignal: signal }), reread);
    },

    async leftovers(scope, { signal }) {
      const roles = await allPages(async (Marker) => {
        const command = new ListRolesCommand({ PathPrefix: IAM_PATH, ...(Marker ? { Marker } : {}) });
        const page = await iam.send(command, { abortSignal: signal });
        return { items: page.Roles ?? [], next: page.Marker };
      });
      const tagged = await pMap(
        roles,
        async (role) => {
          const command = new ListRoleTagsCommand({ RoleName: role.RoleName });
          const answer = await undefinedIfNotFound(iam.send(command, { abortSignal: signal }));
          return { role, tags: tagsOf(answer?.Tags) };
        },
        BOUNDED_CONCURRENCY,
      );
      return tagged
        .filter(({ tags }) => isInSweepScope(scope, tags))
        .map(({ role, tags }) => toLeftoverResource(roleRefOf(role), tags));
    },
  };
}

/** Parses an IAM policy document, which IAM returns as URL-encoded JSON. */
const parseDocument = (encoded: string | undefined): unknown => {
  const text = requireAwsResponseField(encoded, 'PolicyDocument');
  return JSON.parse(text.trimStart().startsWith('{') ? text : decodeURIComponent(text));
};

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

const roleRefOf = (role: Role) => ({
  id: requireAwsResponseField(role.RoleId, 'RoleId'),
  arn: requireAwsResponseField(role.Arn, 'Arn'),
  roleName: requireAwsResponseField(role.RoleName, 'RoleName'),
});

/** Handler for instance profiles. `complete` adds the role. An existing profile with another role is not reused. */
export function instanceProfileHandler({
  iam,
}: Pick<WorkerAwsClients, 'iam'>): ResourceHandler<PlanOf<'instance-profile'>, RefOf<'instance-profile'>> {
  const get = async (InstanceProfileName: string, signal: AbortSignal) => {
    const command = new GetInstanceProfileCommand({ InstanceProfileName });
    return (await undefinedIfNotFound(iam.send(command, { abortSignal: signal })))?.InstanceProfile;
  };
  return {
    async describe(plan, { owner, signal }) {
      const profile = await get(plan.profileName, signal);
      if (!profile) return [];
      const role = profile.Roles?.[0]?.RoleName;
      const found = toFoundResource(owner, profile.Tags, profileRefOf(profile), {
        path: [profile.Path, IAM_PATH],
        role: [role ?? plan.roleName, plan.roleName],
      });
      return [{ ...found, ...missingComponentsField(role === undefined ? [`role ${plan.roleName}`] : []) }];
    },

    async create(plan, { tags, signal }) {
      const command = new CreateInstanceProfileCommand({
        InstanceProfileName: plan.profileName,
        Path: IAM_PATH,
        Tags: toAwsTagList(tags),
      });
      const { InstanceProfile } = await iam.send(command, { abortSignal: signal });
      return profileRefOf(requireAwsResponseField(InstanceProfile, 'InstanceProfile'));
    },

    async complete(ref, plan, { signal }) {
      const profile = await get(plan.profileName, signal);
      if (profile?.Roles?.some(({ RoleName }) => RoleName === plan.roleName)) return ref;
      const command = new AddRoleToInstanceProfileCommand({
        InstanceProfileName: plan.profileName,
        RoleName: plan.roleName,
      });
      await iam.send(command, { abortSignal: signal });
      return ref;
    },

    async remove({ profileName: InstanceProfileName }, _plan, { signal }) {
      const profile = await get(InstanceProfileName, signal);
      for (const { RoleName } of profile?.Roles ?? []) {
        const command = new RemoveRoleFromInstanceProfileCommand({ InstanceProfileName, RoleName });
        await ignoreNotFound(iam.send(command, { abortSignal: signal }));
      }
      const command = new DeleteInstanceProfileCommand({ InstanceProfileName });
      await ignoreIamNotFound(iam.send(command, { abortSignal: signal }), () =>
        get(InstanceProfileName, signal),
      );
    },

    async leftovers(scope, { signal }) {
      const profiles = await allPages(async (Marker) => {
        const command = new ListInstanceProfilesCommand({
          PathPrefix: IAM_PATH,
          ...(Marker ? { Marker } : {}),
        });
        const page = await iam.send(command, { abortSignal: signal });
        return { items: page.InstanceProfiles ?? [], next: page.Marker };
      });
      const tagged = await pMap(
        profiles,
        async (profile) => {
          const found = await get(
            requireAwsResponseField(profile.InstanceProfileName, 'InstanceProfileName'),
            signal,
          );
          return { profile, tags: tagsOf(found?.Tags) };
        },
        BOUNDED_CONCURRENCY,
      );
      return tagged
        .filter(({ tags }) => isInSweepScope(scope, tags))
        .map(({ profile, tags }) => toLeftoverResource(profileRefOf(profile), tags));
    },
  };
}

const profileRefOf = (profile: InstanceProfile) => ({
  id: requireAwsResponseField(profile.InstanceProfileId, 'InstanceProfileId'),
  arn: requireAwsResponseField(profile.Arn, 'Arn'),
  profileName: requireAwsResponseField(profile.InstanceProfileName, 'InstanceProfileName'),
});
