/** What a role's session may do: its policies as the emulator's IAM keeps them, evaluated for each call. */
import { balancerTags } from '../proxy/balancer-inventory.ts';
import { AwsError, type Call, type Identity } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { kindOfId, type Kind } from '../proxy/kinds.ts';
import type { Account, Context, Need } from './permission.ts';
import { needsOf } from './required-permissions.ts';
import { evaluate, type PolicyStatement, type Verdict } from './policy.ts';
import { parsePolicy, readRolePolicies, verdictOf, type RolePolicies } from './role-policies.ts';
import type { World } from '../proxy/world.ts';
import { itemsOf, textOf } from '../proxy/xml.ts';

type Role = Extract<Identity, { readonly kind: 'role' }>;

export interface AccessParts extends Account {
  /** How long a role may still do what it might before its policies were changed, and no more. */
  readonly unseenMs: number;
  readonly read: World['read'];
}

export class Access {
  readonly #parts: AccessParts;
  readonly #policies = new Map<string, Promise<RolePolicies>>();

  constructor(parts: AccessParts) {
    this.#parts = parts;
  }

  /** Roles' policies are read anew after anything in IAM changed, at once or when that is seen. */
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

  /** @throws {AwsError} where the caller's policies do not allow the call */
  async authorise(call: Call): Promise<void> {
    const { identity, service } = call;
    if (service === 'sts' && call.action === 'AssumeRole') return this.#authoriseAssumeRole(call);
    if (identity.kind === 'admin' || (service === 'sts' && call.action === 'GetCallerIdentity')) return;
    const needs = await needsOf(call, this.#parts);
    const tagsMatter = JSON.stringify(await this.#policiesOf(identity.roleName)).includes('ResourceTag/');
    for (const need of needs) {
      const tags = tagsMatter ? await resourceTags(this.#parts, need) : {};
      await this.require(service, identity, [{ ...need, context: { ...need.context, ...tags } }]);
    }
  }

  /** A trust policy that names the caller is enough; one that names the account leaves it to the caller's own policies. */
  async #authoriseAssumeRole({ identity, params }: Call): Promise<void> {
    const { emulator, accountId } = this.#parts;
    const resource = params.get('RoleArn') ?? '';
    const role = identity.kind === 'role' ? [(await this.#policiesOf(identity.roleName)).arn] : [];
    const verdict = await this.verdict(identity, { action: 'sts:AssumeRole', resource });
    const account = verdict === 'allowed' ? [accountId, `arn:aws:iam::${accountId}:root`] : [];
    if (verdict !== 'denied' && (await trusts(emulator, resource, [identity.arn, ...role, ...account])))
      return;
    const message = `User: ${identity.arn} is not authorized to perform: sts:AssumeRole on resource: ${resource}`;
    throw new AwsError('AccessDenied', message, 403);
  }

  /** @throws {AwsError} unless every need is allowed */
  async require(
    service: string,
    identity: Identity,
    needs: readonly Need[],
    context: Context = {},
  ): Promise<void> {
    for (const need of needs) {
      const verdict = await this.verdict(identity, need, context);
      if (verdict !== 'allowed') throw refusal(service, identity, need, verdict);
    }
  }

  /** Of a request that is made here and now. */
  verdict(identity: Identity, need: Need, context: Context = {}): Promise<Verdict> {
    const request = { 'aws:RequestedRegion': this.#parts.region, 'aws:SecureTransport': 'false' };
    return this.simulate(identity, need, { ...request, ...context });
  }

  /** Of one that says itself what its context is. */
  async simulate(identity: Identity, need: Need, context: Context): Promise<Verdict> {
    if (identity.kind === 'admin') return 'allowed';
    const policies = await this.#policiesOf(identity.roleName);
    const caller = callerContext(identity, policies.arn, this.#parts.accountId);
    return verdictOf(policies, { ...need, context: { ...caller, ...context, ...need.context } });
  }

  #policiesOf(roleName: string): Promise<RolePolicies> {
    const known = this.#policies.get(roleName);
    if (known !== undefined) return known;
    const read = readRolePolicies(this.#parts.emulator, roleName).catch((error: unknown) => {
      // A session outlives its role, and may then do nothing.
      if (error instanceof AwsError && error.code === 'NoSuchEntity') return { arn: '', own: [] };
      this.#policies.delete(roleName);
      throw error;
    });
    this.#policies.set(roleName, read);
    return read;
  }
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html */
const callerContext = ({ userId }: Role, arn: string, accountId: string): Context => ({
  'aws:userid': userId,
  'aws:PrincipalArn': arn,
  'aws:PrincipalAccount': accountId,
  'aws:PrincipalType': 'AssumedRole',
  'aws:CurrentTime': new Date().toISOString(),
});

function refusal(service: string, identity: Identity, need: Need, verdict: Verdict): AwsError {
  const why =
    verdict === 'denied'
      ? 'with an explicit deny in an identity-based policy'
      : `because no identity-based policy allows the ${need.action} action`;
  const message = `User: ${identity.arn} is not authorized to perform: ${need.action} on resource: ${need.resource} ${why}`;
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

// Tags of what a call names, as conditions of policies see them.

/**
 * EC2 authorises before it looks for the resource. One that does not exist has no tags, so a policy that requires a tag refuses it.
 * https://github.com/aws/karpenter-provider-aws/issues/2100
 */
async function resourceTags(
  { read, emulator }: Pick<World, 'read' | 'emulator'>,
  { action, resource }: Need,
): Promise<Context> {
  if (/^arn:aws:elasticloadbalancing:[^*]+$/.test(resource)) {
    const tags = Object.entries(await balancerTags(emulator, resource));
    return Object.fromEntries(tags.map(([key, value]) => [`aws:ResourceTag/${key}`, value]));
  }
  const id = resource.split('/').at(-1) ?? '';
  const kind = kindOfId(id);
  if (kind === undefined) return {};
  const found = await read('DescribeTags', { 'Filter.1.Name': 'resource-id', 'Filter.1.Value.1': id });
  const tags = itemsOf(found, 'tagSet');
  // The emulator keeps the tags of what was deleted. Calls that create something report a missing resource themselves.
  const creates = /^ec2:(Run|Create(?!Tags))/.test(action);
  if (tags.length > 0 && !creates && !(await exists(read, kind, id))) return {};
  return Object.fromEntries(
    tags.flatMap((tag) => {
      const [key, value] = [textOf(tag, 'key') ?? '', textOf(tag, 'value') ?? ''];
      return [
        [`aws:ResourceTag/${key}`, value],
        [`ec2:ResourceTag/${key}`, value],
      ];
    }),
  );
}

async function exists(read: World['read'], { describe, idField }: Kind, id: string): Promise<boolean> {
  const parameter = idField.charAt(0).toUpperCase() + idField.slice(1);
  try {
    await read(describe, { [`${parameter}.1`]: id });
    return true;
  } catch (error) {
    if (error instanceof AwsError && error.code.endsWith('NotFound')) return false;
    throw error;
  }
}

/*
 * What a role's trust policy says about a caller of AssumeRole. A role does not trust itself unless its policy says so.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html
 */

interface TrustStatement extends PolicyStatement {
  readonly Principal?: '*' | { readonly AWS?: string | readonly string[] };
}

/** Whether the role's trust policy allows one of these principals. A role that does not exist trusts none. */
async function trusts(emulator: Emulator, roleArn: string, principals: readonly string[]): Promise<boolean> {
  const RoleName = roleArn.split('/').at(-1) ?? '';
  const role = await emulator.ask('iam', 'GetRole', { RoleName }).catch(() => ({}));
  const { Statement = [] } = parsePolicy(textOf(role, 'Role', 'AssumeRolePolicyDocument'));
  const naming = [Statement].flat().filter(({ Principal }: TrustStatement) => {
    const named = Principal === '*' ? ['*'] : [Principal?.AWS ?? []].flat();
    return named.some((one) => one === '*' || principals.includes(one));
  });
  const request = { action: 'sts:AssumeRole', resource: roleArn, context: {} };
  return (
    evaluate([{ Statement: naming.map((one) => ({ ...one, Resource: roleArn })) }], request) === 'allowed'
  );
}
