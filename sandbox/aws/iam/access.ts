/** Authorizes calls by evaluating the caller's IAM policies (stored in the emulator) and role trust policies. */
import { balancerTags } from '../proxy/balancer-inventory.ts';
import { AwsError, type AwsCall, type CallerIdentity } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { ec2ResourceKindOfId, type Ec2ResourceKind } from '../proxy/kinds.ts';
import { logDecision } from './decision-log.ts';
import type { EmulatedAccount, ConditionKeys, RequiredPermission } from './permission.ts';
import { requiredPermissions } from './required-permissions.ts';
import {
  evaluatePolicies,
  missingContextKeys,
  type PolicyDocument,
  type PolicyStatement,
  type PolicyDecision,
} from './policy.ts';
import { parsePolicy, readRolePolicies, evaluateRolePolicies, type RolePolicies } from './role-policies.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

type Role = Extract<CallerIdentity, { readonly kind: 'role' }>;

const ADMINISTRATOR: RolePolicies = {
  arn: '',
  own: [{ Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }] }],
};

export interface AuthorizerOptions extends EmulatedAccount {
  /** IAM propagation delay: how long a role's old policies stay in effect after a change. */
  readonly unseenMs: number;
  readonly read: SimulatedAccount['read'];
}

export class Authorizer {
  readonly #parts: AuthorizerOptions;
  readonly #policies = new Map<string, Promise<RolePolicies>>();

  constructor(parts: AuthorizerOptions) {
    this.#parts = parts;
  }

  /** Runs an IAM mutation and invalidates the policy cache after the propagation delay. */
  async change<T>(roleName: string | null, work: () => Promise<T>): Promise<T> {
    const { unseenMs } = this.#parts;
    if (unseenMs > 0 && roleName !== null) await this.#policiesOf(roleName);
    try {
      return await work();
    } finally {
      if (unseenMs === 0) this.#policies.clear();
      else setTimeout(() => this.#policies.clear(), unseenMs).unref();
    }
  }

  /** @throws {AwsError} if the caller's policies do not allow the call */
  async authorise(call: AwsCall): Promise<void> {
    const { identity, service } = call;
    if (service === 'sts' && call.action === 'AssumeRole') return this.#authoriseAssumeRole(call);
    if (identity.kind === 'admin' || (service === 'sts' && call.action === 'GetCallerIdentity')) return;
    const permissions = await requiredPermissions(call, this.#parts);
    const tagsMatter = JSON.stringify(await this.#policiesOf(identity.roleName)).includes('ResourceTag/');
    for (const permission of permissions) {
      const tags = tagsMatter ? await resourceTags(this.#parts, permission) : {};
      await this.require(service, identity, [{ ...permission, context: { ...permission.context, ...tags } }]);
    }
  }

  /** Authorizes AssumeRole. If the trust policy names only the account, the caller's policies must allow it too. */
  async #authoriseAssumeRole({ identity, params }: AwsCall): Promise<void> {
    const { emulator, accountId } = this.#parts;
    const resource = params.get('RoleArn') ?? '';
    const policies = identity.kind === 'role' ? await this.#policiesOf(identity.roleName) : ADMINISTRATOR;
    const request = { action: 'sts:AssumeRole', resource, context: {} };
    const verdict = await this.verdict(identity, request);
    const account = verdict === 'allowed' ? [accountId, `arn:aws:iam::${accountId}:root`] : [];
    const trust = await readTrustPolicy(emulator, resource);
    const role = identity.kind === 'role' ? [policies.arn] : [];
    const isAllowed = verdict !== 'denied' && trusts(trust, resource, [identity.arn, ...role, ...account]);
    const decision = isAllowed ? 'allowed' : 'not allowed';
    logDecision({ accountId, principal: identity.arn, policies: { ...policies, trust }, request, decision });
    if (isAllowed) return;
    const message = `User: ${identity.arn} is not authorized to perform: sts:AssumeRole on resource: ${resource}`;
    throw new AwsError('AccessDenied', message, 403);
  }

  /** @throws {AwsError} unless every permission is allowed */
  async require(
    service: string,
    identity: CallerIdentity,
    permissions: readonly RequiredPermission[],
    context: ConditionKeys = {},
  ): Promise<void> {
    for (const permission of permissions) {
      const verdict = await this.verdict(identity, permission, context);
      if (verdict !== 'allowed') throw accessDeniedError(service, identity, permission, verdict);
    }
  }

  /** Evaluates the caller's policies for an API request, adding the region and transport condition keys. */
  verdict(
    identity: CallerIdentity,
    permission: RequiredPermission,
    context: ConditionKeys = {},
  ): Promise<PolicyDecision> {
    const request = { 'aws:RequestedRegion': this.#parts.region, 'aws:SecureTransport': 'false' };
    return this.#evaluate(identity, permission, { ...request, ...context }, logDecision);
  }

  /** Evaluates an identity's policies with the given condition keys, as the IAM policy simulator does. */
  simulate(
    identity: CallerIdentity,
    permission: RequiredPermission,
    context: ConditionKeys,
  ): Promise<PolicyDecision> {
    return this.#evaluate(identity, permission, context);
  }

  async #evaluate(
    identity: CallerIdentity,
    permission: RequiredPermission,
    context: ConditionKeys,
    log?: typeof logDecision,
  ): Promise<PolicyDecision> {
    if (identity.kind === 'admin') return 'allowed';
    const policies = await this.#policiesOf(identity.roleName);
    const caller = callerContext(identity, policies.arn, this.#parts.accountId);
    const request = { ...permission, context: { ...caller, ...context, ...permission.context } };
    const decision = evaluateRolePolicies(policies, request);
    log?.({ accountId: this.#parts.accountId, principal: identity.arn, policies, request, decision });
    return decision;
  }

  /** The keys that a simulation with this context lacks, also those of statements about other actions. */
  async missingKeys(identity: CallerIdentity, context: ConditionKeys): Promise<string[]> {
    if (identity.kind === 'admin') return [];
    const { arn, own, boundary } = await this.#policiesOf(identity.roleName);
    const caller = callerContext(identity, arn, this.#parts.accountId);
    return missingContextKeys(boundary ? [...own, boundary] : own, { ...caller, ...context });
  }

  #policiesOf(roleName: string): Promise<RolePolicies> {
    const known = this.#policies.get(roleName);
    if (known !== undefined) return known;
    const read = readRolePolicies(this.#parts.emulator, roleName).catch((error: unknown) => {
      // A session can outlive its role. It then has no permissions.
      if (error instanceof AwsError && error.code === 'NoSuchEntity') return { arn: '', own: [] };
      this.#policies.delete(roleName);
      throw error;
    });
    this.#policies.set(roleName, read);
    return read;
  }
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html */
const callerContext = ({ userId, vpcId }: Role, arn: string, accountId: string): ConditionKeys => ({
  'aws:userid': userId,
  ...(vpcId !== undefined && { 'aws:Ec2InstanceSourceVpc': vpcId }),
  'aws:PrincipalArn': arn,
  'aws:PrincipalAccount': accountId,
  'aws:PrincipalType': 'AssumedRole',
  'aws:CurrentTime': new Date().toISOString(),
});

function accessDeniedError(
  service: string,
  identity: CallerIdentity,
  permission: RequiredPermission,
  verdict: PolicyDecision,
): AwsError {
  const why =
    verdict === 'denied'
      ? 'with an explicit deny in an identity-based policy'
      : `because no identity-based policy allows the ${permission.action} action`;
  const message = `User: ${identity.arn} is not authorized to perform: ${permission.action} on resource: ${permission.resource} ${why}`;
  if (service === 'ec2') {
    return new AwsError(
      'UnauthorizedOperation',
      `You are not authorized to perform this operation. ${message}`,
      403,
    );
  }
  if (service === 'kms' || service === 'ssm') return new AwsError('AccessDeniedException', message, 400);
  return new AwsError('AccessDenied', message, 403);
}

/**
 * Returns a resource's tags as condition keys. EC2 authorizes a call before it looks up the resource. A missing resource
 * has no tags, so a policy that requires a tag denies the call.
 * https://github.com/aws/karpenter-provider-aws/issues/2100
 */
async function resourceTags(
  { read, emulator }: Pick<SimulatedAccount, 'read' | 'emulator'>,
  { action, resource }: RequiredPermission,
): Promise<ConditionKeys> {
  if (/^arn:aws:elasticloadbalancing:[^*]+$/.test(resource)) {
    const tags = Object.entries(await balancerTags(emulator, resource));
    return Object.fromEntries(tags.map(([key, value]) => [`aws:ResourceTag/${key}`, value]));
  }
  const id = resource.split('/').at(-1) ?? '';
  const kind = ec2ResourceKindOfId(id);
  if (kind === undefined) return {};
  const found = await read('DescribeTags', { 'Filter.1.Name': 'resource-id', 'Filter.1.Value.1': id });
  const tags = xmlItems(found, 'tagSet');
  // The emulator keeps the tags of deleted resources. Create calls report a missing resource themselves.
  const creates = /^ec2:(Run|Create(?!Tags))/.test(action);
  if (tags.length > 0 && !creates && !(await exists(read, kind, id))) return {};
  return Object.fromEntries(
    tags.flatMap((tag) => {
      const key = xmlText(tag, 'key') ?? '';
      const value = xmlText(tag, 'value') ?? '';
      return [
        [`aws:ResourceTag/${key}`, value],
        [`ec2:ResourceTag/${key}`, value],
      ];
    }),
  );
}

async function exists(
  read: SimulatedAccount['read'],
  { describe, idField }: Ec2ResourceKind,
  id: string,
): Promise<boolean> {
  const parameter = idField.charAt(0).toUpperCase() + idField.slice(1);
  try {
    await read(describe, { [`${parameter}.1`]: id });
    return true;
  } catch (error) {
    if (error instanceof AwsError && error.code.endsWith('NotFound')) return false;
    throw error;
  }
}

interface TrustStatement extends PolicyStatement {
  readonly Principal?: '*' | Partial<Record<'AWS' | 'Service', string | readonly string[]>>;
}

/** A role that does not exist trusts no principal. */
async function readTrustPolicy(emulator: Emulator, roleArn: string): Promise<PolicyDocument> {
  const RoleName = roleArn.split('/').at(-1) ?? '';
  const role = await emulator.query('iam', 'GetRole', { RoleName }).catch(() => ({}));
  return parsePolicy(xmlText(role, 'Role', 'AssumeRolePolicyDocument'));
}

/**
 * Whether the role's trust policy allows one of these principals.
 * A role does not trust itself unless its policy names it.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html
 */
export function trusts(
  { Statement = [] }: PolicyDocument,
  roleArn: string,
  principals: readonly string[],
): boolean {
  const naming = [Statement].flat().filter(({ Principal }: TrustStatement) => {
    const named = Principal === '*' ? ['*'] : [Principal?.AWS ?? [], Principal?.Service ?? []].flat();
    return named.some((one) => one === '*' || principals.includes(one));
  });
  const request = { action: 'sts:AssumeRole', resource: roleArn, context: {} };
  return (
    evaluatePolicies([{ Statement: naming.map((one) => ({ ...one, Resource: roleArn })) }], request) ===
    'allowed'
  );
}
