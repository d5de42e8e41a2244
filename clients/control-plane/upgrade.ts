/** `control-plane upgrade`: replaces the instance with one that runs this release. */
import { type Deployment, sharedContextOf } from '../../domain/control-plane/installation.ts';
import { isSameRelease, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { ClientError } from '../../connections/errors.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { upgradeRefusal } from '../../planning/runs/upgrade-rule.ts';
import { connectedContext } from './local-context.ts';
import { planAccountChange } from './account.ts';
import { deployOnNewInstance, deployOrGoBack, requireLastHealthy, planNewInstance } from './deploy.ts';
import type { ControlPlaneChange, Installer } from './installer.ts';
import { prepareServerImage } from './server-image.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import { readStatus, withSafeguardWarnings } from './status.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';

export interface UpgradeOptions {
  readonly instanceType?: string;
  readonly securityUpdates?: boolean;
}

export async function planUpgrade(
  installer: Installer,
  options: UpgradeOptions,
): Promise<ControlPlaneChange<ControlPlaneStatus>> {
  const { account, record } = installer;
  const lastHealthy = requireLastHealthy(record, 'upgrade');
  const { instanceType = lastHealthy.instanceType } = options;
  const machine = await planNewInstance(account, 'upgrade', instanceType);
  const release = await planThisRelease(installer, lastHealthy, options.securityUpdates);
  return {
    plan: [...release.plan, ...machine],
    question:
      'Upgrade the control plane? Zones keep serving, and operations wait while its instance is replaced.',
    async apply() {
      const wanted = { ...lastHealthy, instanceType, ...(await release.apply()) };
      const isSame = wanted.imageId === lastHealthy.imageId && instanceType === lastHealthy.instanceType;
      if (!isSame || record.unfinished !== undefined)
        return deployOrGoBack(installer, deployOnNewInstance, { unfinished: 'upgrade', wanted }, lastHealthy);
      installer.progress('the control plane already has this image');
      return withSafeguardWarnings(account, record, await readStatus(account, record));
    },
  };
}

/** Plans the image of this release, and its IAM policies for the stored settings. */
export async function planThisRelease(
  installer: Installer,
  before: Deployment,
  securityUpdates?: boolean,
): Promise<Omit<ControlPlaneChange<Pick<Deployment, 'release' | 'imageId'>>, 'question'>> {
  await assertUpgradeRule(installer, before);
  const { name, temporal, aws } = installer.account.context;
  const stored = sharedContextOf(await readSettings(installer.account, before));
  const setup = await planAccountChange(installer, { ...stored, name, temporal, aws });
  return {
    plan: [
      ...setup.plan,
      `image     release ${before.release} (${before.imageId}) → ${ZONEWRIGHT_VERSION}, baked from this installation`,
    ],
    async apply() {
      const bake = await prepareServerImage(installer);
      const imageId = await bake(securityUpdates);
      // The bake takes minutes, and nothing has changed so far.
      await assertUpgradeRule(installer, before);
      await setup.apply();
      return { release: ZONEWRIGHT_VERSION, imageId };
    },
  };
}

/**
 * The new instance makes the same check before it serves. That covers an operation that starts after this one, and a
 * control plane that this user cannot reach.
 *
 * @throws {ClientError} if an operation of another release is open, or a machine is too old
 */
async function assertUpgradeRule(
  { account, record, progress }: Installer,
  before: Deployment,
): Promise<void> {
  if (isSameRelease(before.release, ZONEWRIGHT_VERSION)) return;
  const context = connectedContext(
    account.context,
    await readSettings(account, before),
    record.address ?? '',
  );
  const change = { from: before.release, to: ZONEWRIGHT_VERSION, context: account.context };
  const refusal = await connectTemporal(context)
    .then((client) => upgradeRefusal({ ...change, client }).finally(() => client.connection.close()))
    .catch((error: unknown) => {
      progress(
        `warning: cannot list the open operations, so only the new instance checks them: ${reasonOf(error)}`,
      );
      return upgradeRefusal(change);
    });
  if (refusal !== undefined) throw new ClientError('refused', refusal);
}
