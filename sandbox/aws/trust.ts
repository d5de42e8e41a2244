/**
 * What a role's trust policy says about a caller of AssumeRole. A role does not trust itself unless its policy says so.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html
 */
import type { Emulator } from './emulator.ts';
import { evaluate, type PolicyStatement } from './policy.ts';
import { parsePolicy } from './role-policies.ts';
import { textOf } from './xml.ts';

interface TrustStatement extends PolicyStatement {
  readonly Principal?: '*' | { readonly AWS?: string | readonly string[] };
}

/** Whether the role's trust policy allows one of these principals. A role that does not exist trusts none. */
export async function trusts(
  emulator: Emulator,
  roleArn: string,
  principals: readonly string[],
): Promise<boolean> {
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
