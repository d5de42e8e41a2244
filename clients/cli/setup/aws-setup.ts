/** `zonewright aws setup`: prepares an AWS account through a CloudFormation change set. */
import type { Change, CloudFormationClient, StackEvent } from '@aws-sdk/client-cloudformation';
import { stringify } from 'yaml';
import type { AwsClients } from '../../../connections/aws.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { iamName, permissionsBoundaryArn, workerRoleArn } from '../../../domain/aws/account-names.ts';
import { workerRolesFor } from '../../../domain/aws/worker-roles.ts';
import { payloadKmsKeysOf } from '../../../domain/payload-encryption.ts';
import { zoneFileLines } from '../../../domain/resources/dns-records.ts';
import { delegationRecord } from '../../../domain/zone/dns/delegation.ts';
import { formatTable } from '../../../planning/text/table.ts';
import type { ChangeSet } from '../../setup/change-set.ts';
import type { AccountSetup } from '../../setup/account.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { Output } from '../../terminal/output.ts';
import type { AllowedNetworkChanges } from '../../../domain/iam/allowed-networks.ts';

export interface AwsSetupOptions extends AllowedNetworkChanges {
  readonly trust?: readonly string[];
  readonly replica?: true;
  readonly template?: true;
  readonly plan?: true;
  readonly yes?: true;
}

export async function setUpAccount(output: Output, options: AwsSetupOptions): Promise<void> {
  const { CloudFormationClient } = await import('@aws-sdk/client-cloudformation');
  const { withAws } = await import('../../../connections/aws.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { awsConnectionOf } = await import('../../../connections/roles.ts');
  const { contextForReplicaSetup } = await import('../../setup/replica.ts');
  const context = options.replica ? contextForReplicaSetup(loadContext()) : loadContext();
  await withAws(context, async (aws) => {
    const cloudFormation = new CloudFormationClient(awsConnectionOf(context));
    try {
      await propose(output, { context, aws, cloudFormation }, options);
    } finally {
      cloudFormation.destroy();
    }
  });
}

interface SetupClients {
  readonly context: ZonewrightContext;
  readonly aws: AwsClients;
  readonly cloudFormation: CloudFormationClient;
}

async function propose(output: Output, clients: SetupClients, options: AwsSetupOptions): Promise<void> {
  const { context, aws, cloudFormation } = clients;
  const { executeChangeSet, discardChangeSet } = await import('../../setup/change-set.ts');
  const { createSetupChangeSet, planAccountSetup } = await import('../../setup/account.ts');
  const { planReplicaSetup } = await import('../../setup/replica.ts');
  const setup = options.replica
    ? await planReplicaSetup(cloudFormation, aws, context, options.trust)
    : await planAccountSetup(cloudFormation, aws, context, options);
  const { accountId, template } = setup;
  for (const warning of setup.warnings) output.progress(warning);
  if (options.template) {
    output.result({ format: 'template/1', template }, JSON.stringify(template, null, 2));
    return;
  }
  // CloudFormation refuses a stack without resources.
  const proposed: ChangeSet =
    Object.keys(template.Resources).length === 0
      ? { stack: setup.stack, isFirst: false, changes: [] }
      : await createSetupChangeSet(cloudFormation, setup, options.trust);
  const result = documentOf(setup, proposed);
  const plan = formatTable(
    ['change', 'type', 'name'],
    result.changes.map(({ change, type, name }) => [change, type, name]),
  );
  if (proposed.id === undefined) {
    output.result(result, `Account ${accountId} is already set up`);
    return;
  }
  if (options.plan) {
    await discardChangeSet(cloudFormation, proposed);
    output.result(result, plan);
    return;
  }
  output.progress(plan);
  try {
    await confirm(output, { question: `Apply these changes to account ${accountId}?`, yes: options.yes });
  } catch (error) {
    await discardChangeSet(cloudFormation, proposed);
    throw error;
  }
  const { NameServers } = await executeChangeSet(cloudFormation, proposed, (event) =>
    output.progress(lineOf(event)),
  );
  if (options.replica) {
    output.result(result, REPLICA_NEXT_STEPS);
    return;
  }
  const nameServers = NameServers?.split(',') ?? [];
  const trusted = options.trust ?? (await trustedBy(cloudFormation));
  const steps = nextSteps(context, setup, nameServers, trusted.filter(Boolean));
  output.result({ ...result, nameServers }, steps);
}

const REPLICA_NEXT_STEPS = [
  'Add "store.replica" to the context file of every user and Temporal worker, and restart the workers.',
  'Run "zonewright aws setup" in the account of the zones, so that the pki worker may write to the replica.',
  'Then run "zonewright doctor".',
].join('\n');

/** Returns the IAM principals that an earlier `aws setup --trust` stored in the CloudFormation stack. */
async function trustedBy(cloudFormation: CloudFormationClient): Promise<string[]> {
  const { waitForStableStack } = await import('../../setup/change-set.ts');
  const { STACK_NAME, TRUSTED_ARNS_PARAMETER } = await import('../../../domain/iam/account-stack.ts');
  const { Parameters = [] } = (await waitForStableStack(cloudFormation, STACK_NAME)) ?? {};
  return (
    Parameters.find(({ ParameterKey }) => ParameterKey === TRUSTED_ARNS_PARAMETER)?.ParameterValue?.split(
      ',',
    ) ?? []
  );
}

/** Builds the `--json` result, with CloudFormation's terms made readable: `AWS::IAM::Role` becomes `IAM role`. */
const documentOf = ({ accountId, template, present }: AccountSetup, { changes }: ChangeSet) => ({
  format: 'setup/1' as const,
  accountId,
  present,
  changes: changes.map(({ ResourceChange: change = {} }: Change) => {
    const {
      LogicalResourceId: logicalId = '',
      ResourceType: type = '',
      Action: action = '',
      Replacement,
    } = change;
    return {
      change: Replacement === 'True' ? 'replace' : action.toLowerCase(),
      type: type.replace(/^AWS::/, '').replace('::', ' '),
      name: nameOf(template.Resources[logicalId]?.Properties) ?? change.PhysicalResourceId ?? logicalId,
    };
  }),
});

/** Returns a CloudFormation resource's name from its properties, such as `RoleName`. */
const nameOf = (properties: Readonly<Record<string, unknown>> = {}): string | undefined =>
  Object.entries(properties).find(
    (entry): entry is [string, string] => /^(\w*Name|Bucket)$/.test(entry[0]) && typeof entry[1] === 'string',
  )?.[1];

const lineOf = ({
  LogicalResourceId: logicalId,
  ResourceStatus: status,
  ResourceStatusReason: why,
}: StackEvent): string =>
  [`${logicalId}: ${status?.toLowerCase().replaceAll('_', ' ')}`, why].filter(Boolean).join(', ');

/** Formats the user's next steps. They include the `aws.roles` setting only if a principal can assume those roles. */
function nextSteps(
  context: ZonewrightContext,
  { accountId, template }: AccountSetup,
  servers: string[],
  trusted: readonly string[],
): string {
  const { environment } = context;
  const place = { region: context.aws.region, accountId, regionalNames: 'RegionalNames' in template.Outputs };
  const hosts = workerRolesFor(payloadKmsKeysOf(context));
  const roles = Object.fromEntries(hosts.map((host) => [host, workerRoleArn(host, place)]));
  const settings = stringify({
    aws: { permissionsBoundary: permissionsBoundaryArn(place), ...(trusted.length > 0 && { roles }) },
  });
  const records = zoneFileLines(delegationRecord(environment.domain, servers));
  return [
    ...(records.length === 0 ? [] : ['Add these DNS records to the parent domain:', '', ...records, '']),
    'Add this to the context file of every user and Temporal worker:',
    '',
    settings,
    trusted.length > 0
      ? `Temporal workers with these settings must run as ${trusted.join(' or ')}, or with their own instance profile.`
      : `On EC2, give each Temporal worker the instance profile "${iamName('zonewright-worker-<host>', place)}". To use these roles elsewhere, run this command again with --trust.`,
    'Then run "zonewright doctor" to see what is still missing.',
  ].join('\n');
}
