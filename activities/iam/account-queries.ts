import { GetRoleCommand } from '@aws-sdk/client-iam';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { Context } from '@temporalio/activity';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { requireAwsResponseField } from '../cloud/aws/tags.ts';
import { asActivity } from '../runtime/failures.ts';
import { letsCallerChooseSessionName } from '../../domain/approvals/same-person.ts';
import { parseArn } from '../../domain/aws/identifiers.ts';
import { ZonewrightError } from '../../domain/errors.ts';

/** Input type of activities that take no arguments. */
export type NoInput = Readonly<Record<string, never>>;

export const accountQueries = ({ sts, iam }: Pick<WorkerAwsClients, 'sts' | 'iam'>) => ({
  /** Returns the account id and ARN of the Temporal worker's AWS credentials. */
  'account.identity': asActivity('get the AWS caller identity', async (_input: NoInput) => {
    const abortSignal = Context.current().cancellationSignal;
    const answer = await sts.send(new GetCallerIdentityCommand({}), { abortSignal });
    return {
      accountId: requireAwsResponseField(answer.Account, 'Account'),
      arn: requireAwsResponseField(answer.Arn, 'Arn'),
    };
  }),

  /** True if no user of a role can take the session name of another. `role` is `<account>/<name>`. */
  'role.fixesSessionNames': asActivity(
    'read the trust policy',
    async ({ role }: { readonly role: string }): Promise<boolean> => {
      const [account, RoleName] = role.split('/');
      const abortSignal = Context.current().cancellationSignal;
      const { Role } = await iam.send(new GetRoleCommand({ RoleName }), { abortSignal });
      if (parseArn(requireAwsResponseField(Role?.Arn, 'Arn')).accountId !== account)
        throw new ZonewrightError('InvalidInput', `Cannot read role "${role}": it is in another account`);
      return !letsCallerChooseSessionName(
        requireAwsResponseField(Role?.AssumeRolePolicyDocument, 'AssumeRolePolicyDocument'),
      );
    },
  ),
});
