/** Identifies the AWS account of the current credentials, and checks it against the context. */
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { assertUsableZoneStore } from './zone-store.ts';
import { parseArn } from '../../domain/aws/identifiers.ts';

/** The AWS identity of the current credentials. */
export interface AwsCallerIdentity {
  readonly accountId: string;
  readonly arn: string;
}

export async function getCallerIdentity({ sts }: Pick<AwsClients, 'sts'>): Promise<AwsCallerIdentity> {
  const { Account: accountId = '', Arn: arn = '' } = await sts.send(new GetCallerIdentityCommand({}));
  return { accountId, arn };
}

/** Returns an issue for each role or permissions boundary in the context that belongs to another AWS account. */
export function accountMismatchIssues(
  { aws }: Pick<ZonewrightContext, 'aws'>,
  { accountId }: Pick<AwsCallerIdentity, 'accountId'>,
): InputIssue[] {
  const named = { permissionsBoundary: aws.permissionsBoundary, ...aws.roles };
  return Object.entries(named).flatMap(([name, arn]) => {
    const owner = arn === undefined ? accountId : parseArn(arn).accountId;
    const expected = `credentials of account ${owner}, which owns "aws.${name}"`;
    return owner === accountId ? [] : [{ path: 'account', value: accountId, expected }];
  });
}

/**
 * Checks that the credentials belong to the context's AWS account, and returns the account id.
 *
 * @throws {InvalidInput} if they belong to another account, or the zone store is unusable
 */
export async function verifyAwsAccount(
  aws: Pick<AwsClients, 'sts' | 's3'>,
  context: ZonewrightContext,
): Promise<string> {
  const { accountId } = await getCallerIdentity(aws);
  const issues = accountMismatchIssues(context, { accountId });
  if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
  await assertUsableZoneStore(aws, context, accountId);
  return accountId;
}
