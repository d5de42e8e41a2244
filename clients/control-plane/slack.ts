/** `control-plane slack`: runs the Slack bot on the control plane, or stops it. */
import type { ServerSettings } from '../../domain/control-plane/installation.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';
import { isOlderRelease } from '../../domain/release.ts';
import { ClientError } from '../../connections/errors.ts';
import type { ControlPlaneChange, Installer } from './installer.ts';
import { planNewSettings } from './update.ts';
import { requireLastHealthy } from './deploy.ts';

type Installed = ServerSettings['slack'];

/** @param choose returns the bot's new settings, given the present ones */
export function planSlack(
  installer: Installer,
  choose: (present: Installed) => Promise<Installed>,
): Promise<ControlPlaneChange<ControlPlaneStatus>> {
  const { release } = requireLastHealthy(installer.record, 'update');
  if (isOlderRelease(release, '0.6.0'))
    throw new ClientError(
      'refused',
      `Cannot run the Slack bot on a control plane with zonewright ${release}`,
      {
        expectation: '"zonewright control-plane upgrade" first',
      },
    );
  return planNewSettings(installer, async (before) => ({ ...before, slack: await choose(before.slack) }));
}
