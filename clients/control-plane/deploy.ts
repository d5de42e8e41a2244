/** Makes the control plane run a deployment. Each step is in the record before it begins. */
import { ClientError } from '../../connections/errors.ts';
import type { Deployment, Installation } from '../../domain/control-plane/installation.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { isOlderRelease, PREVIOUS_RELEASE } from '../../domain/release.ts';
import type { Installer, ControlPlaneAccount } from './installer.ts';
import { readStatus, withSafeguardWarnings } from './status.ts';
import type { ControlPlaneStatus, UpResult } from '../../domain/control-plane/results.ts';
import { readMachineLog } from './machine-log.ts';
import { renderUserData } from './machine.ts';
import { reconnect } from './zones.ts';
import { planPlacement, machineLines } from './placement.ts';
import { changeAlertEmail, alertEmailOf } from './alerts.ts';
import { assertAdministrator } from './account.ts';
import { ensureGroup, removeGroups } from './replacement-group.ts';
import { waitForHealth } from './health-wait.ts';

/** Replaces the instance, whether or not there is one, and waits until the control plane is healthy. */
export async function deployOnNewInstance(
  installer: Installer,
  planned: Installation,
): Promise<ControlPlaneStatus> {
  const record = { ...planned, machineNumber: planned.machineNumber + 1 };
  const userData = renderUserData(installer.account, record);
  // The old machine stops serving once the record is saved, so Temporal must be ready by then.
  await installer.session();
  await installer.save(record);
  await removeGroups(installer);
  installer.progress(`launching a ${record.wanted.instanceType} from ${record.wanted.imageId}`);
  await installer.save({ ...record, ...(await installer.run('LaunchControlPlane', record, userData)) });
  return waitUntilHealthy(installer);
}

/** The machine notices the new record by itself. */
export async function deployInPlace(
  installer: Installer,
  planned: Installation,
): Promise<ControlPlaneStatus> {
  await installer.save(planned);
  return waitUntilHealthy(installer);
}

/** Sets up the Auto Scaling group and the alarms of a healthy control plane, and records that the command has ended. */
export async function finish(installer: Installer, status: ControlPlaneStatus): Promise<ControlPlaneStatus> {
  const { account, record, progress } = installer;
  await installer.lock();
  // The control plane works without a group, and `status` keeps warning.
  await ensureGroup(installer).catch((error: unknown) =>
    progress(`warning: cannot create the Auto Scaling group: ${reasonOf(error)}`),
  );
  await changeAlertEmail(
    account,
    await alertEmailOf(account, record.lastHealthy),
    await alertEmailOf(account, record.wanted),
  );
  await installer.save({ ...record, lastHealthy: record.wanted, unfinished: undefined });
  return withSafeguardWarnings(account, record, { ...status, unfinished: null });
}

/** @throws {ClientError} if the change was not healthy, after going back to `lastHealthy` */
export async function deployOrGoBack(
  installer: Installer,
  deploy: typeof deployInPlace,
  change: Pick<Installation, 'unfinished' | 'wanted' | 'moving'>,
  lastHealthy: Deployment,
): Promise<UpResult> {
  const { unfinished, adoptedVolume, volumeNumber } = installer.record;
  async function complete(healthy: ControlPlaneStatus): Promise<UpResult> {
    // The former Temporal cannot manage an adopted zone, so the way back is closed first.
    if (installer.record.moving)
      return { ...(await finish(installer, healthy)), next: await reconnect(installer) };
    // A failed `up` can have left a new volume or address.
    const next = unfinished === 'up' || adoptedVolume !== volumeNumber ? await reconnect(installer) : [];
    return { ...(await finish(installer, healthy)), next };
  }
  let status: ControlPlaneStatus;
  try {
    status = await deploy(installer, { ...installer.record, ...change });
  } catch (error) {
    installer.progress(`going back: ${reasonOf(error)}`);
    const restored = await deploy(installer, { ...installer.record, wanted: lastHealthy }).catch(
      (cause: unknown) => {
        throw new ClientError('failed', `The ${change.unfinished} failed, and so did going back`, {
          cause,
          expectation:
            '"zonewright control-plane up", which starts the last healthy release and settings on a new instance',
        });
      },
    );
    const { next } = await complete(restored);
    throw new ClientError(
      'failed',
      `The ${change.unfinished} failed, so the control plane went back to ${lastHealthy.imageId} and its earlier settings`,
      { cause: error, ...(next.length > 0 && { expectation: `these further steps: ${next.join(' ')}` }) },
    );
  }
  return complete(status);
}

const waitUntilHealthy = ({ account, record, progress }: Installer): Promise<ControlPlaneStatus> =>
  waitForHealth({
    readStatus: () => readStatus(account, record),
    readLog: () => readMachineLog(account, record),
    progress,
  });

export const needsUpError = (command: string, why: string): ClientError =>
  new ClientError('refused', `Cannot ${command} the control plane: ${why}`, {
    expectation: '"zonewright control-plane up" first',
  });

/** Returns what the command would go back to. @throws {ClientError} if the control plane is too old, half installed or half removed */
export function requireLastHealthy(
  { lastHealthy, unfinished }: Installation,
  command: 'update' | 'upgrade',
): Deployment {
  if (lastHealthy !== undefined && isOlderRelease(lastHealthy.release, PREVIOUS_RELEASE))
    throw new ClientError(
      'refused',
      `Cannot ${command} the control plane: it runs zonewright ${lastHealthy.release}`,
      {
        expectation: `${PREVIOUS_RELEASE} or later; first run "zonewright control-plane upgrade" with zonewright ${PREVIOUS_RELEASE}`,
      },
    );
  if (lastHealthy !== undefined && unfinished !== 'down') return lastHealthy;
  throw new ClientError('refused', `Cannot ${command} the control plane: "${unfinished}" has not finished`, {
    expectation: `"zonewright control-plane ${unfinished}" first`,
  });
}

/** Checks that a new instance can have the present volume and address, and returns the lines of its plan. */
export async function planNewInstance(
  account: ControlPlaneAccount,
  command: string,
  instanceType: string,
): Promise<string[]> {
  const warnings = await assertAdministrator(account);
  const placement = await planPlacement(account, instanceType);
  if (!placement.keepsVolume || !placement.keepsAddress)
    throw needsUpError(command, 'its volume or its address is lost');
  return [...(await machineLines(account, instanceType, placement)), ...warnings];
}
