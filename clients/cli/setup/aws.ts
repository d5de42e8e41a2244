/** `zonewright aws`: what an AWS account must allow. */
import { Option, type Command } from 'commander';
import { POLICY_HOSTS, type PolicyHost } from '../../../domain/aws/worker-roles.ts';
import { verb, type Output } from '../../terminal/output.ts';
import type { SetupOptions } from './aws-setup.ts';

export function addAwsCommands(program: Command): void {
  const aws = program.command('aws').description('the AWS account: what workers may do in it');
  aws
    .command('policy')
    .addOption(
      new Option('--host <host>', 'of these workers only; zone: the most that machines may').choices(
        POLICY_HOSTS,
      ),
    )
    .description('print the IAM policies that workers need, as JSON')
    .action(verb(policy));
  aws
    .command('setup')
    .option('--trust <arn...>', 'who may take on the roles of workers, beside EC2 instances')
    .option('--template', 'print the template of CloudFormation and change nothing')
    .option('--plan', 'show what would change and change nothing')
    .option('-y, --yes', 'do not ask')
    .description('make what an account needs before its first zone: store, key, domain, policies and roles')
    .action(
      verb(async (output, options: SetupOptions) => (await import('./aws-setup.ts')).setUp(output, options)),
    );
}

async function policy(output: Output, { host }: { readonly host?: PolicyHost }): Promise<void> {
  const { GetCallerIdentityCommand } = await import('@aws-sdk/client-sts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { managedPolicies } = await import('../../../domain/iam/worker-policies.ts');
  const context = loadContext();
  const { Account: accountId = '' } = await withAws(context, ({ sts }) =>
    sts.send(new GetCallerIdentityCommand({})),
  );
  const place = { region: context.aws.region, accountId, bucket: context.store.bucket };
  const policies = Object.fromEntries(
    POLICY_HOSTS.filter((one) => host === undefined || one === host).flatMap((one) =>
      Object.entries(managedPolicies(one, place)),
    ),
  );
  const shown = host === undefined || Object.keys(policies).length > 1 ? policies : policies[host];
  output.result({ format: 'policies/1', policies }, JSON.stringify(shown, null, 2));
}
