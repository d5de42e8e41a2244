/**
 * Implements the IAM policy simulator with the same evaluation that authorizes real requests.
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_SimulatePrincipalPolicy.html
 */
import reference from '../iam-actions.json' with { type: 'json' };
import type { Authorizer } from '../iam/access.ts';
import { adminArn } from '../iam/identity.ts';
import type { ConditionKeys } from '../iam/permission.ts';
import type { PolicyDecision } from '../iam/policy.ts';
import {
  AwsError,
  parseListParameter,
  matchesPattern,
  parseStructListParameter,
  type CallerIdentity,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlText } from '../proxy/xml.ts';

const DECISIONS: Readonly<Record<PolicyDecision, string>> = {
  allowed: 'allowed',
  denied: 'explicitDeny',
  'not allowed': 'implicitDeny',
};

export function iamPolicySimulatorEmulation(
  world: SimulatedAccount,
  access: Authorizer,
): AwsBehaviorMiddleware {
  return {
    name: 'simulations',
    actions: ['iam:SimulatePrincipalPolicy'],
    async apply({ id, action: name, params }) {
      const identity = await principal(world, params.get('PolicySourceArn') ?? '');
      const context = contextOf(params);
      const resources = parseListParameter(params, 'ResourceArns.member');
      const missing = await access.missingKeys(identity, context);
      const results = parseListParameter(params, 'ActionNames.member').flatMap((action) =>
        (resources.length === 0 ? ['*'] : resources).map(async (resource) => {
          const decision = supportsResource(action, resource)
            ? await access.simulate(identity, { action, resource }, context)
            : 'not allowed';
          return {
            EvalActionName: action,
            EvalResourceName: resource,
            EvalDecision: DECISIONS[decision],
            // AWS lists keys for an implicit denial, including those of unrelated statements.
            MissingContextValues: decision === 'not allowed' && missing.length > 0 ? { member: missing } : '',
          };
        }),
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

/** Whether an action applies to this type of resource. If not, the simulator denies it regardless of policies. */
const supportsResource = (action: string, resource: string): boolean =>
  resource === '*' || (ACTIONS[action]?.resources.some((type) => matchesPattern(type, resource)) ?? true);

/** Resolves the ARN of the user or role to simulate. As on AWS, the ARN of a role session is rejected. */
async function principal({ accountId, emulator }: SimulatedAccount, arn: string): Promise<CallerIdentity> {
  const [, type, path = ''] = /^arn:aws:iam::\d{12}:(user|role)\/(.+)$/.exec(arn) ?? [];
  const name = path.split('/').at(-1) ?? '';
  if (type === undefined) throw new AwsError('InvalidInput', `Invalid Entity Arn: ${arn}`);
  if (arn === adminArn(accountId)) return { kind: 'admin', arn, userId: name };
  const role = await emulator.query('iam', 'GetRole', { RoleName: name });
  const userId = `${xmlText(role, 'Role', 'RoleId')}:simulated`;
  const session = `arn:aws:sts::${accountId}:assumed-role/${name}/simulated`;
  return { kind: 'role', arn: session, userId, roleName: name, sessionName: 'simulated' };
}

const contextOf = (params: URLSearchParams): ConditionKeys =>
  Object.fromEntries(
    parseStructListParameter(params, 'ContextEntries.member').map((entry) => {
      const values = [...entry]
        .filter(([key]) => key.startsWith('ContextKeyValues.'))
        .map(([, each]) => each);
      return [entry.get('ContextKeyName') ?? '', values.length === 1 ? values[0]! : values];
    }),
  );
