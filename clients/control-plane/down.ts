/** `control-plane down`: deletes the control plane's machine, network and images. */
import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { connectTemporal } from '../../connections/temporal.ts';
import { CONTROL_PLANE_KEYS } from '../../domain/control-plane/installation.ts';
import { LOGIN_SETTINGS_KEY } from '../../domain/users/login-settings.ts';
import { removeImage } from '../../planning/images/catalog.ts';
import { listOperations } from '../../planning/runs/operations.ts';
import { permissionWarnings } from './account.ts';
import { assertRunsNoOperation, assertServesNoZone } from './down-refusals.ts';
import type { ControlPlaneAccount, ControlPlaneChange, Installer } from './installer.ts';
import { disconnectContextFile } from './local-context.ts';
import { listRemains } from './remains.ts';
import { findInterruptedBakes, listServerImages, removeInterruptedBakes } from './server-image.ts';
import { existingZones, zonesConnectedElsewhere } from './zones.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import type { Remaining } from '../../domain/control-plane/results.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { removeGroups } from './replacement-group.ts';
import { changeAlertEmail, alertEmailOf } from './alerts.ts';

export async function planDown(installer: Installer): Promise<ControlPlaneChange<readonly Remaining[]>> {
  const { account } = installer;
  const { aws, found, hasBucket } = account;
  const warnings = await permissionWarnings(account);
  await refuseWhileInUse(account);
  // Without the bucket there is no lock, and an image could belong to the control plane of another bucket.
  const images = hasBucket ? await listServerImages(account) : [];
  const bakes = hasBucket ? await findInterruptedBakes(account) : [];
  const plan = [
    ...(found
      ? [
          `delete the control plane's instance, data volume and VPC, and release ${found.address ?? 'its address'}`,
        ]
      : []),
    ...images.map(({ id }) => `delete its image ${id}`),
    ...bakes.map((operation) => `delete what the interrupted ${operation} has left`),
  ];
  return {
    plan: [...(plan.length > 0 ? plan : ['no control plane is installed']), ...warnings],
    question: 'Delete the control plane?',
    async apply() {
      await refuseWhileInUse(account);
      if (found) await removeInstallation(installer);
      if (hasBucket) await removeInterruptedBakes(installer);
      for (const image of images) await removeImage(aws, image);
      // Zones that have moved to another control plane still need everything else.
      return (await existingZones(account)).length > 0 ? [] : listRemains(account);
    },
  };
}

async function removeInstallation(installer: Installer): Promise<void> {
  const { aws, bucket, context } = installer.account;
  await installer.save({ ...installer.record, unfinished: 'down' });
  installer.progress("deleting the control plane's resources");
  const { account, record } = installer;
  for (const deployment of [record.wanted, record.lastHealthy])
    await alertEmailOf(account, deployment).then(
      (email) => changeAlertEmail(account, email, undefined),
      // Lost settings must not keep an instance running.
      (error: unknown) => installer.progress(`warning: any alarms stay in CloudWatch: ${reasonOf(error)}`),
    );
  await removeGroups(installer);
  await installer.run('RemoveControlPlane', installer.record.id);
  if (isInContext(installer.account)) disconnectContextFile(context);
  await installer.lock();
  const login = (await existingZones(installer.account)).length > 0 ? [] : [LOGIN_SETTINGS_KEY];
  for (const Key of [...login, CONTROL_PLANE_KEYS.report, CONTROL_PLANE_KEYS.installation])
    await aws.s3.send(new DeleteObjectCommand({ Bucket: bucket, Key }));
}

const isInContext = ({ context, found }: ControlPlaneAccount): boolean =>
  splitHostPort(context.temporal.address).host === found?.address;

async function refuseWhileInUse(account: ControlPlaneAccount): Promise<void> {
  const { found } = account;
  const moved =
    found === undefined || isInContext(account)
      ? []
      : await zonesConnectedElsewhere(account, found.address ?? '');
  assertServesNoZone(await existingZones(account), moved);
  // A control plane that does not answer can still be deleted.
  const client = isInContext(account) && (await connectTemporal(account.context).catch(() => undefined));
  if (!client) return;
  assertRunsNoOperation(await listOperations(client, { limit: 1 }).finally(() => client.connection.close()));
}
