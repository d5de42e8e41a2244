/** `control-plane update`: gives the control plane this computer's context, and restarts its servers. */
import { iamNamingOf } from '../../domain/aws/account-names.ts';
import {
  deployInPlace,
  deployOrGoBack,
  needsUpError,
  requireLastHealthy,
  deployOnNewInstance,
  planNewInstance,
} from './deploy.ts';
import type { ControlPlaneChange, Installer } from './installer.ts';
import { readServerFiles, serverContextOf, settingsDifferences, storeSettings } from './settings.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import { readStatus } from './status.ts';
import type { UpResult } from '../../domain/control-plane/results.ts';
import {
  type ServerSettings,
  sharedContextOf,
  type SharedContext,
} from '../../domain/control-plane/installation.ts';
import { contextPath } from '../../connections/contexts.ts';
import { personWithArn } from '../../domain/access.ts';
import { rulesOf, isConfinedUser } from '../../domain/approvals/permissions.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { asksForMove, moveLines, withChosenTemporal, type MoveOptions } from './move.ts';
import { sharedRoleWarnings } from './first-user.ts';

export interface UpdateOptions extends MoveOptions {
  readonly files?: string;
}

export const planUpdate = (
  installer: Installer,
  options: UpdateOptions,
): Promise<ControlPlaneChange<UpResult>> =>
  planNewSettings(
    installer,
    async (before) => ({
      ...before,
      ...serverContextOf(installer.account, iamNamingOf(sharedContextOf(before).aws).regionalNames === true),
      files: options.files === undefined ? before.files : readServerFiles(options.files),
    }),
    options,
  );

export async function planNewSettings(
  installer: Installer,
  change: (before: ServerSettings) => Promise<ServerSettings>,
  move: MoveOptions = {},
): Promise<ControlPlaneChange<UpResult>> {
  const { account, record } = installer;
  const lastHealthy = requireLastHealthy(record, 'update');
  const before = await readSettings(account, lastHealthy);
  const begun = record.moving ? await readSettings(account, record.wanted) : before;
  const after = withChosenTemporal(await change(before), begun, move);
  const was = sharedContextOf(before);
  const now = sharedContextOf(after);
  assertNoUserIsFreed(was, now, contextPath(account.context.name));
  // After these commands the instance may be missing, or run another image.
  const replaces = record.unfinished === 'up' || record.unfinished === 'upgrade';
  const machine = replaces ? await planNewInstance(account, 'update', lastHealthy.instanceType) : [];
  const { instanceState } = await readStatus(account, record);
  if (!replaces && instanceState !== 'running')
    throw needsUpError('update', `its instance is ${instanceState}`);
  const differences = [...settingsDifferences(before, after), ...moveLines(before, begun, after)];
  return {
    plan: [
      ...(differences.length === 0 ? ['the settings do not change'] : differences),
      ...machine,
      ...sharedRoleWarnings(was.people ?? {}, now.people ?? {}),
      ...(after.slack && now.approvals && !now.approvals.slack ? [UNTIED_SLACK_USERS] : []),
    ],
    question: "Restart the control plane's servers with these settings?",
    async apply() {
      const wanted = { ...lastHealthy, settings: await storeSettings(account, after) };
      return deployOrGoBack(
        installer,
        replaces ? deployOnNewInstance : deployInPlace,
        { unfinished: 'update', wanted, ...(asksForMove(move) && { moving: true }) },
        lastHealthy,
      );
    },
  };
}

const UNTIED_SLACK_USERS =
  'warning: the approval policy lets no Slack user start an operation; tie them to people under "approvals.slack.users"';

/** A user with `may: view` is confined only by their rules, and would see every zone once the last one is deleted. */
export function assertNoUserIsFreed(
  before: SharedContext,
  { people = {}, approvals }: SharedContext,
  file: string,
): void {
  const issues = Object.entries(people).flatMap(([person, { aws, may }]) => {
    const was = personWithArn(before.people ?? {}, aws);
    const hasRule = approvals !== undefined && rulesOf(approvals, person).length > 0;
    if (may !== 'view' || hasRule || was?.may !== 'view' || !isConfinedUser(before.approvals, was)) return [];
    const expected =
      '"none", because without its rules this user could view every zone; a later update can set "view" again';
    return { path: `people.${person}.may`, value: may, expected };
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}
