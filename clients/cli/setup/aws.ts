/** `zonewright aws`: sets up an AWS account and prints the IAM policies. */
import { Option } from 'commander';
import { ClientError } from '../../../connections/errors.ts';
import type { CliCommand } from '../shared/command.ts';
import { ALL_WORKER_ROLES, iamPolicyNamesFor, type IamPolicyName } from '../../../domain/aws/worker-roles.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { AwsIssuerOptions } from './aws-issuer.ts';
import type { SelfTestOptions } from './aws-self-test.ts';
import type { AwsSetupOptions } from './aws-setup.ts';
import type { ClientPolicyOptions } from './aws-client-policy.ts';

export function addAwsCommands(program: CliCommand): void {
  const aws = program.command('aws').description('set up an AWS account and print IAM policies');
  addPolicyCommand(aws);
  aws
    .command('setup')
    .option(
      '--trust <arn...>',
      "IAM principals that may assume the Temporal workers' IAM roles, in addition to EC2 instances; with --replica, those that may assume the replica's role",
    )
    .option(
      '--replica',
      'create the bucket, KMS key and role of "store.replica" instead, with credentials of the replica\'s account',
    )
    .addOption(
      new Option(
        '--allow <id...>',
        'VPCs, route tables and transit gateways that "network.routes" may use, or in:vpc-… for "network.vpc"; later runs keep them',
      ).conflicts('replica'),
    )
    .addOption(new Option('--disallow <id...>', 'remove ids from that list').conflicts('replica'))
    .option('--template', 'print the CloudFormation template and change nothing')
    .option('--plan', 'preview the changes without applying them')
    .option('-y, --yes', 'do not ask for confirmation')
    .description('create the S3 bucket, KMS key, hosted zone, and IAM policies and roles that zones need')
    .example('aws setup --plan', 'Preview the changes')
    .example(
      'aws setup --trust arn:aws:iam::123456789012:role/ops',
      'Set up the account for Temporal workers that run outside EC2',
    )
    .example('aws setup --replica', 'Create the replica that the context names')
    .action(
      commandAction(async (output, options: AwsSetupOptions) =>
        (await import('./aws-setup.ts')).setUpAccount(output, options),
      ),
    );
  addIssuerCommand(aws);
  addSelfTestCommand(aws);
}

function addSelfTestCommand(aws: CliCommand): void {
  aws
    .command('self-test')
    .option('--deadline <duration>', 'time after which the test stops and its machines end themselves', '2h')
    .option('--report <file>', 'where to write the report', 'self-test-report.json')
    .option('--plan', 'check permissions and quotas, print the price, and create nothing')
    .addOption(
      new Option('--wipe', 'end an earlier self-test, and delete what it has left').conflicts('plan'),
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .description('test the main operations in a temporary zone, and write a report that is safe to publish')
    .example('aws self-test')
    .example('aws self-test --wipe', 'Clean up after a self-test whose computer was turned off')
    .action(
      commandAction(async (output, options: SelfTestOptions) =>
        (await import('./aws-self-test.ts')).selfTest(output, options),
      ),
    );
}

function addPolicyCommand(aws: CliCommand): void {
  aws
    .command('policy')
    .addOption(
      new Option(
        '--host <host>',
        'only the policies of this Temporal worker role; "zone" is the permissions boundary of zone machines',
      ).choices([...ALL_WORKER_ROLES, 'zone']),
    )
    .addOption(
      new Option('--for <client>', 'the policy of a user, a user who only reads, or a pipeline instead')
        .choices(['user', 'viewer', 'pipeline'])
        .conflicts('host'),
    )
    .addOption(
      new Option(
        '--allow <id...>',
        "also print the aws worker's policy for these VPCs, route tables and transit gateways",
      ).conflicts('for'),
    )
    .option('--zone <zone...>', 'with --for pipeline: the zones whose services it may read (default: all)')
    .addOption(
      new Option(
        '--github <repository>',
        'with --for pipeline: the trust policy for OWNER/REPOSITORY[:BRANCH] instead (default branch: main)',
      ).conflicts('zone'),
    )
    .description('print the IAM policies of the Temporal workers, a user or a pipeline, as JSON')
    .example('aws policy --host aws')
    .example('aws policy --for user', 'Print the policy for a colleague')
    .example('aws policy --for pipeline --github acme/hello', 'Print the trust policy for GitHub Actions')
    .action(
      commandAction(async (output, options: ClientPolicyOptions & WorkerPolicyOptions) =>
        (options.for ?? options.zone ?? options.github) === undefined
          ? policy(output, options)
          : (await import('./aws-client-policy.ts')).printClientPolicy(output, options),
      ),
    );
}

function addIssuerCommand(aws: CliCommand): void {
  aws
    .command('issuer')
    .option('--plan', 'print the names and the trust policy, and change nothing')
    .option('-y, --yes', 'do not ask for confirmation')
    .description('create the token issuer through which pods get IAM roles, and print a trust policy')
    .example('aws issuer')
    .action(
      commandAction(async (output, options: AwsIssuerOptions) =>
        (await import('./aws-issuer.ts')).createIssuer(output, options),
      ),
    );
}

interface WorkerPolicyOptions {
  readonly host?: IamPolicyName;
  readonly allow?: readonly string[];
}

async function policy(output: Output, { host, allow }: WorkerPolicyOptions): Promise<void> {
  const { GetCallerIdentityCommand } = await import('@aws-sdk/client-sts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { managedPolicies } = await import('../../../domain/iam/worker-policies.ts');
  const { payloadKmsKeysOf } = await import('../../../domain/payload-encryption.ts');
  const context = loadContext();
  const payloadKmsKeys = payloadKmsKeysOf(context);
  const names = iamPolicyNamesFor(payloadKmsKeys);
  if (host !== undefined && !names.includes(host))
    throw new ClientError(
      'usage',
      `The "${host}" worker needs no IAM policy: context "${context.name}" has no payload key in KMS`,
    );
  const { Account: accountId = '' } = await withAws(context, ({ sts }) =>
    sts.send(new GetCallerIdentityCommand({})),
  );
  const { iamNamingOf } = await import('../../../domain/aws/account-names.ts');
  const { domain } = context.environment;
  const place = { ...iamNamingOf(context.aws), accountId, ...context.store, domain, payloadKmsKeys };
  const policies = Object.fromEntries(
    names
      .filter((one) => host === undefined || one === host)
      .flatMap((one) => Object.entries(managedPolicies(one, place))),
  );
  if (allow) {
    const { ALLOWED_NETWORKS_POLICY, allowedNetworksPolicy, changeAllowedNetworks } =
      await import('../../../domain/iam/allowed-networks.ts');
    policies[ALLOWED_NETWORKS_POLICY] = allowedNetworksPolicy(changeAllowedNetworks([], { allow }), place);
  }
  const shown = host === undefined || Object.keys(policies).length > 1 ? policies : policies[host];
  output.result({ format: 'policies/1', policies }, JSON.stringify(shown, null, 2));
}
