import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { Context } from '@temporalio/activity';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { requireAwsResponseField } from '../cloud/aws/tags.ts';
import { asActivity } from '../runtime/failures.ts';

/** Input type of activities that take no arguments. */
export type NoInput = Readonly<Record<string, never>>;

export const accountQueries = ({ sts }: Pick<WorkerAwsClients, 'sts'>) => ({
  /** Returns the account id and ARN of the Temporal worker's AWS credentials. */
  'account.identity': asActivity('get the AWS caller identity', async (_input: NoInput) => {
    const abortSignal = Context.current().cancellationSignal;
    const answer = await sts.send(new GetCallerIdentityCommand({}), { abortSignal });
    return {
      accountId: requireAwsResponseField(answer.Account, 'Account'),
      arn: requireAwsResponseField(answer.Arn, 'Arn'),
    };
  }),
});
