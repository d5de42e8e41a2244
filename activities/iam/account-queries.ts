import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { Context } from '@temporalio/activity';
import type { Clients } from '../cloud/aws/clients.ts';
import { given } from '../cloud/aws/tags.ts';
import { asActivity } from '../runtime/failures.ts';

/** Of activities that need to be told nothing. */
export type NoInput = Readonly<Record<string, never>>;

export const accountQueries = ({ sts }: Pick<Clients, 'sts'>) => ({
  'account.identity': asActivity('find out whose credentials these are', async (_input: NoInput) => {
    const abortSignal = Context.current().cancellationSignal;
    const answer = await sts.send(new GetCallerIdentityCommand({}), { abortSignal });
    return { accountId: given(answer.Account, 'Account'), arn: given(answer.Arn, 'Arn') };
  }),
});
