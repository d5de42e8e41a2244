/** `control-plane slack`: runs the Slack bot on the control plane, or stops it. */
import type { ServerSettings } from '../../domain/control-plane/installation.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';
import type { ControlPlaneChange, Installer } from './installer.ts';
import { planNewSettings } from './update.ts';

type Installed = ServerSettings['slack'];

/** @param choose returns the bot's new settings, given the present ones */
export function planSlack(
  installer: Installer,
  choose: (present: Installed) => Promise<Installed>,
): Promise<ControlPlaneChange<ControlPlaneStatus>> {
  return planNewSettings(installer, async (before) => ({ ...before, slack: await choose(before.slack) }));
}
