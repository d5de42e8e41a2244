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
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { allPages } from '../../domain/pages.ts';
import { ec2Principal } from '../../domain/aws/partitions.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { orAbsent, unlessGone, unlessNowhere } from '../cloud/aws/errors.ts';
import { foundByTags, given, inScope, lacking, leftoverOf, tagList, tagsOf } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'role'>;

/** Path of the roles and profiles that zonewright makes: sweeps list it, policies can name it. */
export const IAM_PATH = '/zonewright/';
const POLICY_NAME = 'zonewright';

const trustIn = (region: string) => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { Service: ec2Principal(region) }, Action: 'sts:AssumeRole' }],
});

const policyOf = (plan: Plan) => ({ Version: '2012-10-17', Statement: plan.statements });

export interface RoleSettings {
  /** ARN of the policy that says the most that any role may, where workers may make no role without it. */
  readonly permissionsBoundary?: string | undefined;
}

/** Its policy is put by `complete`; a role with another policy is not ours. */
export function roleHandler(
  { iam }: Pick<Clients, 'iam'>,
  { permissionsBoundary: PermissionsBoundary }: RoleSettings = {},
): ResourceHandler<Plan, RefOf<'role'>> {
  const roleNow = async (RoleName: string, signal: AbortSignal): Promise<Role | undefined> =>
    (await orAbsent(iam.send(new GetRoleCommand({ RoleName }), { abortSignal: signal })))?.Role;
  const policyNow = async (RoleName: string, signal: AbortSignal): Promise<unknown> => {
    const command = new GetRolePolicyCommand({ RoleName, PolicyName: POLICY_NAME });
    const answer = await orAbsent(iam.send(command, { abortSignal: signal }));
    return answer && document(answer.PolicyDocument);
  };
  return {
    async describe(plan, { owner, signal }) {
      const role = await roleNow(plan.roleName, signal);
      if (!role) return [];
      const policy = await policyNow(plan.roleName, signal);
      const trust = trustIn(await iam.config.region());
      const planned = plain(policyOf(plan));
      const found = foundByTags(owner, role.Tags, refOf(role), {
        path: [role.Path, IAM_PATH],
        'trust policy': [isDeepStrictEqual(document(role.AssumeRolePolicyDocument), trust), true],
        policy: policy === undefined || isDeepStrictEqual(policy, planned) ? [1, 1] : [policy, planned],
      });
      return [
        { ...found, ...lacking(policy === undefined && plan.statements.length > 0 ? ['its policy'] : []) },
      ];
    },

    async create(plan, { tags, signal }) {
      const command = new CreateRoleCommand({
        RoleName: plan.roleName,
        Path: IAM_PATH,
        AssumeRolePolicyDocument: JSON.stringify(trustIn(await iam.config.region())),
        PermissionsBoundary,
        Tags: tagList(tags),
      });
      const { Role } = await iam.send(command, { abortSignal: signal });
      return refOf(given(Role, 'Role'));
    },

    async complete(ref, plan, { signal }) {
      // IAM takes no policy without statements.
      if (plan.statements.length === 0) return ref;
      const command = new PutRolePolicyCommand({
        RoleName: plan.roleName,
        PolicyName: POLICY_NAME,
        PolicyDocument: JSON.stringify(policyOf(plan)),
      });
      await iam.send(command, { abortSignal: signal });
      return ref;
    },

    async remove({ roleName: RoleName }, _plan, { signal }) {
      const look = () => roleNow(RoleName, signal);
      const policy = new DeleteRolePolicyCommand({ RoleName, PolicyName: POLICY_NAME });
      await unlessNowhere(iam.send(policy, { abortSignal: signal }), look);
      await unlessNowhere(iam.send(new DeleteRoleCommand({ RoleName }), { abortSignal: signal }), look);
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
          const answer = await orAbsent(iam.send(command, { abortSignal: signal }));
          return { role, tags: tagsOf(answer?.Tags) };
        },
        SOME_AT_ONCE,
      );
      return tagged
        .filter(({ tags }) => inScope(scope, tags))
        .map(({ role, tags }) => leftoverOf(refOf(role), tags));
    },
  };
}

/** IAM answers documents as URL-encoded JSON. */
const document = (encoded: string | undefined): unknown => {
  const text = given(encoded, 'PolicyDocument');
  return JSON.parse(text.trimStart().startsWith('{') ? text : decodeURIComponent(text));
};

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

const refOf = (role: Role) => ({
  id: given(role.RoleId, 'RoleId'),
  arn: given(role.Arn, 'Arn'),
  roleName: given(role.RoleName, 'RoleName'),
});

/** Its role is added by `complete`; a profile that holds another is not ours. */
export function instanceProfileHandler({
  iam,
}: Pick<Clients, 'iam'>): ResourceHandler<PlanOf<'instance-profile'>, RefOf<'instance-profile'>> {
  const get = async (InstanceProfileName: string, signal: AbortSignal) => {
    const command = new GetInstanceProfileCommand({ InstanceProfileName });
    return (await orAbsent(iam.send(command, { abortSignal: signal })))?.InstanceProfile;
  };
  return {
    async describe(plan, { owner, signal }) {
      const profile = await get(plan.profileName, signal);
      if (!profile) return [];
      const role = profile.Roles?.[0]?.RoleName;
      const found = foundByTags(owner, profile.Tags, refOfInInstanceProfile(profile), {
        path: [profile.Path, IAM_PATH],
        role: [role ?? plan.roleName, plan.roleName],
      });
      return [{ ...found, ...lacking(role === undefined ? [`role ${plan.roleName}`] : []) }];
    },

    async create(plan, { tags, signal }) {
      const command = new CreateInstanceProfileCommand({
        InstanceProfileName: plan.profileName,
        Path: IAM_PATH,
        Tags: tagList(tags),
      });
      const { InstanceProfile } = await iam.send(command, { abortSignal: signal });
      return refOfInInstanceProfile(given(InstanceProfile, 'InstanceProfile'));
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
        await unlessGone(iam.send(command, { abortSignal: signal }));
      }
      const command = new DeleteInstanceProfileCommand({ InstanceProfileName });
      await unlessNowhere(iam.send(command, { abortSignal: signal }), () => get(InstanceProfileName, signal));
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
          const found = await get(given(profile.InstanceProfileName, 'InstanceProfileName'), signal);
          return { profile, tags: tagsOf(found?.Tags) };
        },
        SOME_AT_ONCE,
      );
      return tagged
        .filter(({ tags }) => inScope(scope, tags))
        .map(({ profile, tags }) => leftoverOf(refOfInInstanceProfile(profile), tags));
    },
  };
}

const refOfInInstanceProfile = (profile: InstanceProfile) => ({
  id: given(profile.InstanceProfileId, 'InstanceProfileId'),
  arn: given(profile.Arn, 'Arn'),
  profileName: given(profile.InstanceProfileName, 'InstanceProfileName'),
});
