/** What a role may do, as the emulator's IAM keeps it. */
import { AwsError } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { isObject, itemsOf, textOf, type XmlObject } from '../proxy/xml.ts';
import { evaluate, type AccessRequest, type PolicyDocument, type Verdict } from './policy.ts';

export interface RolePolicies {
  readonly arn: string;
  readonly own: readonly PolicyDocument[];
  /** What it may at most, whatever its own policies say. */
  readonly boundary?: PolicyDocument;
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html */
export function verdictOf({ own, boundary }: RolePolicies, request: AccessRequest): Verdict {
  const verdict = evaluate(own, request);
  return verdict !== 'allowed' || boundary === undefined ? verdict : evaluate([boundary], request);
}

/** @throws {AwsError} `NoSuchEntity` where there is no such role */
export async function readRolePolicies(emulator: Emulator, RoleName: string): Promise<RolePolicies> {
  const role = await emulator.ask('iam', 'GetRole', { RoleName });
  const boundary = textOf(role, 'Role', 'PermissionsBoundary', 'PermissionsBoundaryArn');
  const inline = await emulator.ask('iam', 'ListRolePolicies', { RoleName });
  const attached = await emulator.ask('iam', 'ListAttachedRolePolicies', { RoleName });
  const own = await Promise.all([
    ...namesOf(inline, 'PolicyNames').map(async (PolicyName) =>
      parsePolicy(
        textOf(await emulator.ask('iam', 'GetRolePolicy', { RoleName, PolicyName }), 'PolicyDocument'),
      ),
    ),
    ...itemsOf(attached, 'AttachedPolicies').map(({ PolicyArn }) => managed(emulator, String(PolicyArn))),
  ]);
  const arn = textOf(role, 'Role', 'Arn') ?? '';
  return { arn, own, ...(boundary === undefined ? {} : { boundary: await managed(emulator, boundary) }) };
}

/** One that was deleted allows nothing. */
async function managed(emulator: Emulator, PolicyArn: string): Promise<PolicyDocument> {
  try {
    const policy = await emulator.ask('iam', 'GetPolicy', { PolicyArn });
    const VersionId = textOf(policy, 'Policy', 'DefaultVersionId') ?? 'v1';
    const found = await emulator.ask('iam', 'GetPolicyVersion', { PolicyArn, VersionId });
    return parsePolicy(textOf(found, 'PolicyVersion', 'Document'));
  } catch (error) {
    if (error instanceof AwsError && error.code === 'NoSuchEntity') return { Statement: [] };
    throw error;
  }
}

export const parsePolicy = (text = '{"Statement":[]}'): PolicyDocument =>
  JSON.parse(text.startsWith('%') ? decodeURIComponent(text) : text) as PolicyDocument;

function namesOf(fields: XmlObject, name: string): readonly string[] {
  const list = fields[name];
  return isObject(list) ? ((list['member'] as readonly string[] | undefined) ?? []) : [];
}
