import {
  CreateRoleCommand,
  DeleteRoleCommand,
  DeleteRolePolicyCommand,
  GetRoleCommand,
  GetRolePolicyCommand,
  ListRolesCommand,
  ListRoleTagsCommand,
  PutRolePolicyCommand,
  type Role,
} from '@aws-sdk/client-iam';
import { isDeepStrictEqual } from 'node:util';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { ec2Principal } from '../../domain/partitions.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { orAbsent, unlessNowhere } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { allPages } from '../../domain/pages.ts';
import { foundByTags, lacking, given, inScope, leftoverOf, tagList, tagsOf } from '../cloud/tags.ts';
import type { Effect } from '../frame/effect-types.ts';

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
export function roleEffect(
  { iam }: Pick<Clients, 'iam'>,
  { permissionsBoundary: PermissionsBoundary }: RoleSettings = {},
): Effect<Plan, RefOf<'role'>> {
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
