/**
 * Implements the IAM policy simulator with the same evaluation that authorizes real requests.
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_SimulatePrincipalPolicy.html
 */
import reference from '../iam-actions.json' with { type: 'json' };
import type { Access } from '../iam/access.ts';
import { adminArn } from '../iam/identity.ts';
import type { Context } from '../iam/permission.ts';
import type { Verdict } from '../iam/policy.ts';
import { AwsError, listOf, matchesPattern, structuresOf, type Identity, type Rule } from '../proxy/call.ts';
import type { World } from '../proxy/world.ts';
import { textOf } from '../proxy/xml.ts';

const DECISIONS: Readonly<Record<Verdict, string>> = {
  allowed: 'allowed',
  denied: 'explicitDeny',
  'not allowed': 'implicitDeny',
};

export function simulations(world: World, access: Access): Rule {
  return {
    name: 'simulations',
    actions: ['iam:SimulatePrincipalPolicy'],
    async apply({ id, action: name, params }) {
      const identity = await principal(world, params.get('PolicySourceArn') ?? '');
      const context = contextOf(params);
      const resources = listOf(params, 'ResourceArns.member');
      const results = listOf(params, 'ActionNames.member').flatMap((action) =>
        (resources.length === 0 ? ['*'] : resources).map(async (resource) => ({
          EvalActionName: action,
          EvalResourceName: resource,
          EvalDecision:
            DECISIONS[
              supportsResource(action, resource)
                ? await access.simulate(identity, { action, resource }, context)
                : 'not allowed'
            ],
        })),
      );
      const fields = {
        '@xmlns': 'https://iam.amazonaws.com/doc/2010-05-08/',
        [`${name}Result`]: {
          IsTruncated: 'false',
          EvaluationResults: { member: await Promise.all(results) },
        },
        ResponseMetadata: { RequestId: id },
      };
      return { status: 200, headers: {}, document: { name: `${name}Response`, fields } };
    },
  };
}

const ACTIONS: Readonly<Record<string, { readonly resources: readonly string[] }>> = reference;

/** The simulator denies an action on a resource type that the action does not support, regardless of the policies. */
const supportsResource = (action: string, resource: string): boolean =>
  resource === '*' || (ACTIONS[action]?.resources.some((type) => matchesPattern(type, resource)) ?? true);

/** The API accepts the ARN of a user, group or role, but not of a role session. */
async function principal({ accountId, emulator }: World, arn: string): Promise<Identity> {
  const [, type, path = ''] = /^arn:aws:iam::\d{12}:(user|role)\/(.+)$/.exec(arn) ?? [];
  const name = path.split('/').at(-1) ?? '';
  if (type === undefined) throw new AwsError('InvalidInput', `Invalid Entity Arn: ${arn}`);
  if (arn === adminArn(accountId)) return { kind: 'admin', arn, userId: name };
  const role = await emulator.ask('iam', 'GetRole', { RoleName: name });
  const userId = `${textOf(role, 'Role', 'RoleId')}:simulated`;
  const session = `arn:aws:sts::${accountId}:assumed-role/${name}/simulated`;
  return { kind: 'role', arn: session, userId, roleName: name, sessionName: 'simulated' };
}

const contextOf = (params: URLSearchParams): Context =>
  Object.fromEntries(
    structuresOf(params, 'ContextEntries.member').map((entry) => {
      const values = [...entry]
        .filter(([key]) => key.startsWith('ContextKeyValues.'))
        .map(([, each]) => each);
      return [entry.get('ContextKeyName') ?? '', values.length === 1 ? values[0]! : values];
    }),
  );
