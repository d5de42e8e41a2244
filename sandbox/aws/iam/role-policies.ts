/** Reads a role's policies and permissions boundary from the emulator. */
import { AwsError } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { isXmlObject, xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';
import { evaluatePolicies, type AccessRequest, type PolicyDocument, type PolicyDecision } from './policy.ts';

export interface RolePolicies {
  readonly arn: string;
  readonly own: readonly PolicyDocument[];
  /** The permissions boundary, which caps what the role's policies can allow. */
  readonly boundary?: PolicyDocument;
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html */
export function evaluateRolePolicies(
  { own, boundary }: RolePolicies,
  request: AccessRequest,
): PolicyDecision {
  const verdict = evaluatePolicies(own, request);
  return verdict !== 'allowed' || boundary === undefined ? verdict : evaluatePolicies([boundary], request);
}

/** @throws {AwsError} `NoSuchEntity` if the role does not exist */
export async function readRolePolicies(emulator: Emulator, RoleName: string): Promise<RolePolicies> {
  const role = await emulator.query('iam', 'GetRole', { RoleName });
  const boundary = xmlText(role, 'Role', 'PermissionsBoundary', 'PermissionsBoundaryArn');
  const inline = await emulator.query('iam', 'ListRolePolicies', { RoleName });
  const attached = await emulator.query('iam', 'ListAttachedRolePolicies', { RoleName });
  const own = await Promise.all([
    ...namesOf(inline, 'PolicyNames').map(async (PolicyName) =>
      parsePolicy(
        xmlText(await emulator.query('iam', 'GetRolePolicy', { RoleName, PolicyName }), 'PolicyDocument'),
      ),
    ),
    ...xmlItems(attached, 'AttachedPolicies').map(({ PolicyArn }) =>
      readManagedPolicy(emulator, String(PolicyArn)),
    ),
  ]);
  const arn = xmlText(role, 'Role', 'Arn') ?? '';
  return {
    arn,
    own,
    ...(boundary === undefined ? {} : { boundary: await readManagedPolicy(emulator, boundary) }),
  };
}

/** Reads a managed policy. A deleted policy allows nothing. */
async function readManagedPolicy(emulator: Emulator, PolicyArn: string): Promise<PolicyDocument> {
  try {
    const policy = await emulator.query('iam', 'GetPolicy', { PolicyArn });
    const VersionId = xmlText(policy, 'Policy', 'DefaultVersionId') ?? 'v1';
    const found = await emulator.query('iam', 'GetPolicyVersion', { PolicyArn, VersionId });
    return parsePolicy(xmlText(found, 'PolicyVersion', 'Document'));
  } catch (error) {
    if (error instanceof AwsError && error.code === 'NoSuchEntity') return { Statement: [] };
    throw error;
  }
}

export const parsePolicy = (text = '{"Statement":[]}'): PolicyDocument =>
  JSON.parse(text.startsWith('%') ? decodeURIComponent(text) : text) as PolicyDocument;

export function namesOf(fields: XmlObject, name: string): readonly string[] {
  const list = fields[name];
  return isXmlObject(list) ? ((list['member'] as readonly string[] | undefined) ?? []) : [];
}
