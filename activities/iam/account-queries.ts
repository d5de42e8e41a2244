import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { Context } from '@temporalio/activity';
import type { Clients } from '../cloud/aws/clients.ts';
import { requiredField } from '../cloud/aws/tags.ts';
import { asActivity } from '../runtime/failures.ts';

/** Input type of activities that take no arguments. */
export type NoInput = Readonly<Record<string, never>>;

export const accountQueries = ({ sts }: Pick<Clients, 'sts'>) => ({
  /** Returns the account id and ARN of the Temporal worker's AWS credentials. */
  'account.identity': asActivity('get the AWS caller identity', async (_input: NoInput) => {
    const abortSignal = Context.current().cancellationSignal;
    const answer = await sts.send(new GetCallerIdentityCommand({}), { abortSignal });
    return { accountId: requiredField(answer.Account, 'Account'), arn: requiredField(answer.Arn, 'Arn') };
  }),
});
