/** `control-plane update`: gives the control plane this computer's context, and restarts its servers. */
import { iamNamingOf } from '../../domain/aws/account-names.ts';
import { deployInPlace, deployOrGoBack, needsUpError, requireLastHealthy } from './deploy.ts';
import type { ControlPlaneChange, Installer } from './installer.ts';
import {
  readServerFiles,
  serverContextOf,
  settingsDifferences,
  sharedContextOf,
  storeSettings,
} from './settings.ts';
import { readSettings } from './state/documents.ts';
import { readStatus } from './status.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';

export interface UpdateOptions {
  readonly files?: string;
}

export async function planUpdate(
  installer: Installer,
  options: UpdateOptions,
): Promise<ControlPlaneChange<ControlPlaneStatus>> {
  const { account, record } = installer;
  const lastHealthy = requireLastHealthy(record, 'update');
  const before = await readSettings(account, lastHealthy);
  const after = {
    ...before,
    ...serverContextOf(account, iamNamingOf(sharedContextOf(before).aws).regionalNames === true),
    files: options.files === undefined ? before.files : readServerFiles(options.files),
  };
  const { instanceState } = await readStatus(account, record);
  if (instanceState !== 'running') throw needsUpError('update', `its instance is ${instanceState}`);
  const differences = settingsDifferences(before, after);
  return {
    plan: differences.length === 0 ? ['the settings do not change'] : differences,
    question: "Restart the control plane's servers with these settings?",
    async apply() {
      const wanted = { ...lastHealthy, settings: await storeSettings(account, after) };
      return deployOrGoBack(installer, deployInPlace, { unfinished: 'update', wanted }, lastHealthy);
    },
  };
}
