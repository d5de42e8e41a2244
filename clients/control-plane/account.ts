/** Checks that the account can take a control plane, and sets it up as `zonewright aws setup` does. */
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { resources, type Kind } from '../../domain/resources/index.ts';
import { deniedToCaller } from '../doctor/permissions.ts';
import { createSetupChangeSet, planAccountSetup } from '../setup/account.ts';
import { discardChangeSet, executeChangeSet } from '../setup/change-set.ts';
import type { ControlPlaneAccount, Installer } from './installer.ts';
import { ALERT_ACTIONS } from './alerts.ts';
import { isAccessDenied } from '../../connections/aws.ts';

const KINDS: readonly Kind[] = [
  'vpc',
  'internet-gateway',
  'subnet',
  'route-table',
  'route',
  'security-group',
  'security-group-rules',
  'elastic-ip',
  'elastic-ip-association',
  'data-volume',
  'instance',
  'image',
  'image-verification',
  'builder-policy',
];

const SETUP_ACTIONS = [
  'cloudformation:CreateChangeSet',
  'cloudformation:ExecuteChangeSet',
  'iam:AttachRolePolicy',
  'iam:CreateInstanceProfile',
  'iam:CreatePolicy',
  'iam:CreateRole',
  'kms:CreateKey',
  'kms:Decrypt',
  'kms:GenerateDataKey',
  'route53:CreateHostedZone',
  's3:CreateBucket',
  's3:GetObject',
  's3:PutObject',
];

/** Asks IAM's simulator about the actions that changing the control plane takes. */
export function actionsDeniedToAdministrator({
  aws,
  context,
  caller,
}: ControlPlaneAccount): Promise<string[]> {
  const actions = new Set([
    ...SETUP_ACTIONS,
    ...(context.alerts ? ALERT_ACTIONS : []),
    ...KINDS.flatMap((kind) => resources[kind].actions),
  ]);
  if (context.environment.publicDomain === false) actions.delete('route53:CreateHostedZone');
  return deniedToCaller(aws, context.aws.region, caller.arn, [...actions]).catch((error: unknown) => {
    if (isAccessDenied(error)) return ['iam:GetRole or iam:SimulatePrincipalPolicy'];
    throw error;
  });
}

/** @throws {ClientError} naming the actions that IAM's simulator denies */
export async function assertAdministrator(account: ControlPlaneAccount): Promise<void> {
  const { caller } = account;
  const denied = await actionsDeniedToAdministrator(account);
  if (denied.length === 0) return;
  throw new ClientError(
    'refused',
    `Cannot change the control plane: ${caller.arn} may not call ${denied.toSorted().join(', ')}`,
    {
      expectation: `the credentials of an administrator of account ${caller.accountId}`,
    },
  );
}

export interface AccountChange {
  readonly plan: readonly string[];
  readonly regionalNames: boolean;
  /** Applies the change set, and takes the lock, which needs the bucket. */
  apply(): Promise<void>;
}

/** @param context with the settings that the control plane is going to have, which decide its roles' policies */
export async function planAccountChange(
  installer: Installer,
  context: ZonewrightContext,
): Promise<AccountChange> {
  const cloudFormation = new CloudFormationClient(awsConnectionOf(context));
  const setup = await planAccountSetup(cloudFormation, installer.account.aws, context);
  const changeSet = await createSetupChangeSet(cloudFormation, setup, undefined);
  let isExecuted = false;
  installer.onClose(async () => {
    if (!isExecuted) await discardChangeSet(cloudFormation, changeSet);
    cloudFormation.destroy();
  });
  const byAction = Map.groupBy(changeSet.changes, ({ ResourceChange }) =>
    ResourceChange?.Action?.toLowerCase(),
  );
  const changes = [...byAction].map(
    ([action, all]) =>
      `          ${action}: ${all.map(({ ResourceChange }) => ResourceChange?.LogicalResourceId).join(', ')}`,
  );
  return {
    plan: [
      `account   ${setup.accountId}, CloudFormation stack "${setup.stack}"${changes.length === 0 ? ': no change' : ''}`,
      ...changes,
      ...setup.warnings,
    ],
    regionalNames: 'RegionalNames' in setup.template.Outputs,
    async apply() {
      isExecuted = true;
      if (changeSet.id !== undefined) {
        installer.progress('setting up the account');
        await executeChangeSet(cloudFormation, changeSet, () => undefined);
      }
      await installer.lock();
    },
  };
}
