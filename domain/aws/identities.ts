/** The ARNs of roles and their sessions. */

export const isRoleArn = (arn: string): boolean => /^arn:[\w-]+:iam::\d+:role\//.test(arn);

/** The ARN of a session's role, without the role's path, which the session's ARN omits. */
export function roleOfSession(arn: string): string | undefined {
  const [, partition, account, role] = /^arn:([\w-]+):sts::(\d+):assumed-role\/([^/]+)\//.exec(arn) ?? [];
  return role && `arn:${partition}:iam::${account}:role/${role}`;
}

/** A role's name is unique in its account, whatever its path and its capitals. */
export const canonicalRoleArn = (arn: string): string => arn.replace(/:role\/.*\//, ':role/').toLowerCase();

/** A time, as from the SDKs and the AWS CLI, or the id of an instance, a task or a job. */
const GENERATED_NAME = /(\d.*){8}|^i-[\da-f]+$|[\da-z]{24}/i;

/** What to list under `people` for a caller: its role if the session's name will not come again, and otherwise its ARN. */
export function lastingIdentity(arn: string): string {
  const name = arn.split('/').at(-1) ?? '';
  const isUserName = arn.includes('/AWSReservedSSO_') || name.includes('@');
  return !isUserName && GENERATED_NAME.test(name) ? (roleOfSession(arn) ?? arn) : arn;
}
