/** Checks that the account can take a control plane, and sets it up as `zonewright aws setup` does. */
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { resources, type Kind } from '../../domain/resources/index.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { deniedToCaller, inconclusiveDenialsText, type SimulatedDenial } from '../doctor/permissions.ts';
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
}: ControlPlaneAccount): Promise<SimulatedDenial[]> {
  const actions = new Set([
    ...SETUP_ACTIONS,
    ...(context.alerts ? ALERT_ACTIONS : []),
    ...KINDS.flatMap((kind) => resources[kind].actions),
  ]);
  if (context.environment.publicDomain === false) actions.delete('route53:CreateHostedZone');
  return deniedToCaller(aws, context.aws.region, caller.arn, [...actions]).catch((error: unknown) => {
    if (isAccessDenied(error))
      return [{ action: 'iam:GetRole or iam:SimulatePrincipalPolicy', isExplicit: false, missingKeys: [] }];
    throw error;
  });
}

export interface PermissionFindings {
  /** Names the actions that are denied whatever the session is. */
  readonly refusal: string | undefined;
  readonly doubts: readonly string[];
}

/** The simulator knows nothing of the caller's session, such as its MFA or its address, so a denial that lacks context proves nothing. */
export function judgeDenials(callerArn: string, denials: readonly SimulatedDenial[]): PermissionFindings {
  const inconclusive = denials.filter(({ isExplicit, missingKeys }) => isExplicit || missingKeys.length > 0);
  const denied = new Set(denials.filter((one) => !inconclusive.includes(one)).map(({ action }) => action));
  return {
    refusal: denied.size === 0 ? undefined : `${callerArn} may not call ${[...denied].toSorted().join(', ')}`,
    doubts: inconclusive.length === 0 ? [] : [inconclusiveDenialsText(callerArn, inconclusive)],
  };
}

/**
 * Returns warnings about the denials that prove nothing.
 *
 * @throws {ClientError} naming the other actions that IAM's simulator denies
 */
export async function assertAdministrator(account: ControlPlaneAccount): Promise<string[]> {
  const { caller } = account;
  const { refusal, doubts } = judgeDenials(caller.arn, await actionsDeniedToAdministrator(account));
  if (refusal === undefined) return doubts.map((text) => `warning: ${text}`);
  throw new ClientError('refused', `Cannot change the control plane: ${refusal}`, {
    expectation: `the credentials of an administrator of account ${caller.accountId}`,
  });
}

/** For a recovery and for `down`, which neither a denial nor a failure of the simulator may block. */
export async function permissionWarnings(account: ControlPlaneAccount): Promise<string[]> {
  try {
    const { refusal, doubts } = judgeDenials(account.caller.arn, await actionsDeniedToAdministrator(account));
    const denied = refusal === undefined ? [] : [`${refusal}, so this command may fail halfway`];
    return [...denied, ...doubts].map((text) => `warning: ${text}`);
  } catch (error) {
    return [`warning: cannot check your permissions: ${reasonOf(error)}`];
  }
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
